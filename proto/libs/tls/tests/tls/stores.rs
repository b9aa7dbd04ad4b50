//! Key stores and trust stores in PEM format.

use certificates::{TestCa, cert_params};
use config::StoreType;

use crate::pki::{WorkDir, file, inline, open_error, self_connects, stores};

#[test]
fn pem_is_read_despite_reordering_and_whitespace_changes() {
    let root = TestCa::new("root");
    let middle = root.intermediate("middle");
    let identity = middle.issue(&cert_params("server", &["localhost"]));
    let shuffled = format!(
        "\u{feff}Bag Attributes\n    friendlyName: caf\u{e9}\n{}{}\nKey Attributes: <No Attributes>\n{}{}",
        middle.pem(),
        root.pem(),
        identity.key,
        identity.certificate
    );

    for text in [
        shuffled.clone(),
        shuffled.replace('\n', "\r\n"),
        shuffled.replace('\n', " "),
        shuffled.replace("\n-----", "-----").replace('\n', ""),
    ] {
        assert!(self_connects(&stores(
            inline(text.clone()),
            inline(root.pem().replace('\n', " "))
        )));
        let dir = WorkDir::new();
        let path = dir.write("own.pem", text);
        // PowerShell's `>` saves files as UTF-16.
        let wide: Vec<u8> = format!("\u{feff}{}", root.pem())
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect();
        let trust = dir.write("trust.pem", wide);
        assert!(self_connects(&stores(
            file(&path, StoreType::Pem, ""),
            file(&trust, StoreType::Pem, "")
        )));
    }
}

#[test]
fn expired_certificate_is_rejected_at_startup() {
    let shop = TestCa::new("shop");
    let mut past = cert_params("past", &["localhost"]);
    past.not_after = rcgen::date_time_ymd(2001, 2, 3);
    let past = shop.issue(&past);
    assert_eq!(
        open_error(&stores(inline(past.key_and_certificate()), inline(shop.pem()))),
        "ssl.keystore.key with ssl.keystore.certificate.chain: the certificate of CN=past expired at 2001-02-03 00:00 UTC; renew it"
    );
}
