//! Tests for the check of a node's own certificate.

use certificates::{TestCa, cert_params, self_signed};
use rcgen::ExtendedKeyUsagePurpose;

use crate::pki::open_endpoint;

#[test]
fn a_foreign_ca_or_a_missing_purpose_is_named() {
    let (shop, other) = (TestCa::new("shop"), TestCa::new("other"));
    let params = cert_params("node", &["localhost"]);
    let mut server_only = params.clone();
    server_only.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    for (identity, reason) in [
        (other.issue(&params), "trusted CA"),
        (shop.issue(&server_only), "extendedKeyUsage"),
    ] {
        let problem = open_endpoint(&identity, &shop.pem())
            .own_certificate_problem()
            .unwrap();
        assert!(
            !problem.is_unsupported && problem.message.contains(reason),
            "{problem:?}"
        );
    }
    assert_eq!(
        open_endpoint(&self_signed(&params), &shop.pem()).own_certificate_problem(),
        None
    );
}
