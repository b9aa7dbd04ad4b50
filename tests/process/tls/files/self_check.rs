//! An endpoint's check of its own certificate names what openssl made and it cannot use.
#![cfg(feature = "ci")]

use certificates::IssuedCertificate;
use harness::needs;

use super::pki::{WorkDir, open_endpoint};

#[test]
fn an_unsupported_ca_key_or_digest_is_named() {
    needs!(Openssl);
    for (curve, digest, is_supported) in [
        ("P-384", "sha384", true),
        ("P-521", "sha512", false),
        ("P-521", "sha256", false),
        ("P-256", "sha224", false),
    ] {
        let dir = WorkDir::new();
        let new_key = "-nodes -newkey ec -pkeyopt ec_paramgen_curve";
        dir.write("san", "subjectAltName=DNS:localhost\n");
        dir.run(&format!(
            "openssl req -x509 {new_key}:{curve} -keyout ca.key -out ca.pem -days 9 -subj /CN=ca"
        ));
        dir.run(&format!(
            "openssl req {new_key}:P-256 -keyout own.key -out own.csr -subj /CN=node"
        ));
        dir.run(&format!(
            "openssl x509 -req -{digest} -in own.csr -CA ca.pem -CAkey ca.key -set_serial 2 -days 9 -extfile san -out own.pem"
        ));
        let text = |name: &str| std::fs::read_to_string(dir.path(name)).unwrap();
        let identity = IssuedCertificate {
            certificate: text("own.pem"),
            key: text("own.key"),
        };

        let problem = open_endpoint(&identity, &text("ca.pem")).own_certificate_problem();

        assert_eq!(problem.is_none(), is_supported, "{curve} {digest}");
        assert!(problem.is_none_or(|problem| problem.is_unsupported && problem.message.contains("P-521")));
    }
}
