//! Formats a certificate subject exactly as Java's `X500Principal.getName()` does. `super.users`, mapping rules and
//! ACLs match the subject in this form.

use x509_parser::asn1_rs::{Tag, ToDer};
use x509_parser::x509::{AttributeTypeAndValue, RelativeDistinguishedName, X509Name};

/// The attributes that have a keyword. All others are written as OIDs.
const NAMES: &[(&str, &str)] = &[
    ("2.5.4.3", "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.1", "UID"),
    ("0.9.2342.19200300.100.1.25", "DC"),
];

/// Formats a name as Java does, following RFC 2253, with the last RDN first.
pub(crate) fn to_rfc2253(name: &X509Name<'_>) -> String {
    let mut parts: Vec<String> = name.iter_rdn().map(format_rdn).collect();
    parts.reverse();
    parts.join(",")
}

fn format_rdn(part: &RelativeDistinguishedName<'_>) -> String {
    let attributes: Vec<String> = part.iter().map(format_attribute).collect();
    attributes.join("+")
}

fn format_attribute(attribute: &AttributeTypeAndValue<'_>) -> String {
    let id = attribute.attr_type().to_id_string();
    let value = attribute.attr_value();
    let name = NAMES.iter().find(|(known, _)| *known == id);
    match name {
        Some((_, name)) if is_text(value.tag()) => {
            format!("{name}={}", escape_value(&String::from_utf8_lossy(value.data)))
        }
        _ => {
            let name = name.map_or(id.as_str(), |(_, name)| name);
            let der = value.to_der_vec().unwrap_or_default();
            let hex: String = der.iter().map(|byte| format!("{byte:02x}")).collect();
            format!("{name}=#{hex}")
        }
    }
}

fn is_text(tag: Tag) -> bool {
    [
        Tag::Utf8String,
        Tag::PrintableString,
        Tag::T61String,
        Tag::Ia5String,
        Tag::GeneralString,
        Tag::BmpString,
    ]
    .contains(&tag)
}

fn escape_value(value: &str) -> String {
    let is_blank = |c: char| c == ' ' || c == '\r';
    let inner = value.trim_matches(is_blank);
    // In a value of only spaces, all of them count as leading.
    let lead = value.len() - value.trim_start_matches(is_blank).len();
    let mut text = String::with_capacity(value.len());
    for (at, c) in value.char_indices() {
        let is_outside = at < lead || lead + inner.len() <= at;
        match c {
            '\0' => text.push_str("\\00"),
            _ if is_outside || ",=+<>#;\"\\".contains(c) => text.extend(['\\', c]),
            _ => text.push(c),
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use x509_parser::prelude::FromDer;

    use super::*;

    /// DER-encoded names, and Java 17's output for them.
    const JAVA_CASES: &[(&str, &str)] = &[
        (
            "302f310b3009060355040613024445310d300b060355040a0c0453686f703111300f06035504030c0862726f6b65722d31",
            "CN=broker-1,O=Shop,C=DE",
        ),
        (
            "301e311c301a060355040a0c13612c623d632b643c653e6623673b6822695c6a",
            "O=a\\,b\\=c\\+d\\<e\\>f\\#g\\;h\\\"i\\\\j",
        ),
        (
            "30423127301406035504030c0d2074776f2020626c616e6b7320300f060a0992268993f22c64010113013731173015060a0992268993f22c64011916076578616d706c65",
            "DC=example,CN=\\ two  blanks\\ +UID=7",
        ),
        ("300e310c300a06035504030c03202020", "CN=\\ \\ \\ "),
        ("300b3109300706035504030c00", "CN="),
        (
            "30193117301506035504030c0e4ac3bc7267656e20e697a5e69cac",
            "CN=J\u{fc}rgen \u{65e5}\u{672c}",
        ),
        ("3011310f300d060355040314064afc7267656e", "CN=J\u{fffd}rgen"),
        ("300f310d300b06035504031e0400610062", "CN=\\00a\\00b"),
        (
            "30123110300e06035504030c076100620d0a630d",
            "CN=a\\00b\u{d}\u{a}c\\\u{d}",
        ),
        ("300e310c300a06035504031203313233", "CN=#1203313233"),
        (
            "3028311a301806092a864886f70d010901160b6140622e6578616d706c65310a300806035504030c0161",
            "CN=a,1.2.840.113549.1.9.1=#160b6140622e6578616d706c65",
        ),
        (
            "301731153009060355040513023432300806035504030c0178",
            "2.5.4.5=#13023432+CN=x",
        ),
        ("3000", ""),
    ];

    fn format_der(der: &[u8]) -> String {
        to_rfc2253(&X509Name::from_der(der).unwrap().1)
    }

    #[test]
    fn names_are_written_as_java_writes_them() {
        for (hex, java) in JAVA_CASES {
            let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
            let der: Vec<u8> = (0..hex.len()).step_by(2).map(byte).collect();
            assert_eq!(format_der(&der), *java);
        }
    }

    /// Returns a DER-encoded name with a single common name.
    fn common_name(value: &str) -> Vec<u8> {
        let field =
            |tag: u8, content: Vec<u8>| [vec![tag, u8::try_from(content.len()).unwrap()], content].concat();
        let id = field(6, vec![0x55, 4, 3]);
        let attribute = field(0x30, [id, field(0x0c, value.into())].concat());
        field(0x30, field(0x31, attribute))
    }

    proptest! {
        /// Escaping is unambiguous, so one subject cannot be mistaken for another.
        #[test]
        fn a_name_can_be_read_back(value in r#"[ -~\r\n]{0,20}|[ ,=+<>#;"\\a]{0,20}"#) {
            let text = format_der(&common_name(&value));
            let mut rest = text.strip_prefix("CN=").unwrap().chars();
            let mut parsed = String::new();
            while let Some(c) = rest.next() {
                prop_assert!(!",=+<>#;\"".contains(c));
                parsed.push(if c == '\\' { rest.next().unwrap() } else { c });
            }
            prop_assert_eq!(parsed, value);
        }
    }
}
