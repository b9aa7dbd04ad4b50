//! Tests with signatures of each key type, produced by other implementations.

use serde_json::json;

use super::*;

const JOE: &str =
    "eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFtcGxlLmNvbS9pc19yb290Ijp0cnVlfQ";

/// Verifies a token's signature with this key.
fn check(key: &Value, token: &str) -> Result<Claims, String> {
    let keys = Jwks::parse(json!({ "keys": [key] }).to_string().as_bytes())?;
    let header = jsonwebtoken::decode_header(token).map_err(|error| error.to_string())?;
    verify_signature(token, &header, &keys).map_err(|bad| bad.reason)
}

/// RFC 7515, A.2.
#[test]
fn rs256_as_published() {
    let key = json!({"kty": "RSA", "e": "AQAB", "n": "ofgWCuLjybRlzo0tZWJjNiuSfb4p4fAkd_wWJcyQoTbji9k0l8W26mPddxHmfHQp-Vaw-4qPCJrcS2mJPMEzP1Pt0Bm4d4QlL-yRT-SFd2lZS-pCgNMsD1W_YpRPEwOWvG6b32690r2jZ47soMZo9wGzjb_7OMg0LOL-bSf63kpaSHSXndS5z5rexMdbBYUsLA9e-KXBdQOS-UTo7WTBEMa2R2CapHg665xsmtdVMTBQY4uDZlxvb3qCo5ZwKh9kG4LT6_I5IhlJH7aGhyxXFvUK-DWNmoudF8NAco9_h9iaGNj8q2ethFkMLs91kzk2PAcDTW9gb54h4FRWyuXpoQ"});
    let token = format!(
        "eyJhbGciOiJSUzI1NiJ9.{JOE}.cC4hiUPoj9Eetdgtv3hF80EGrhuB__dzERat0XF9g2VtQgr9PJbu3XOiZj5RZmh7AAuHIm4Bh-0Qc_lF5YKt_O8W2Fp5jujGbds9uJdbF9CUAr7t1dnZcAcQjbKBYNX4BAynRFdiuB--f_nZLgrnbyTyWzO75vRK5h6xBArLIARNPvkSjtQBMHlb1L07Qe7K0GarZRmB_eSN9383LcOLn6_dO--xi12jzDwusC-eOkHWEsqtFZESc6BfI7noOPqvhJ1phCnvWh6IeYI2w9QOYEUipUTI8np6LbgGY9Fs98rqVt5AXLIhWkWywlVmtVrBp0igcN_IoypGlUPQGe77Rw"
    );
    assert_eq!(check(&key, &token).unwrap()["iss"], "joe");
}

/// RFC 7515, A.3.
#[test]
fn es256_as_published() {
    let key = json!({"kty": "EC", "crv": "P-256", "x": "f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU", "y": "x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0"});
    let signature = "DtEhU3ljbEg8L38VWAfUAqOyKAM6-Xx-F4GawxaepmXFCgfTjDxw5djxLa8ISlSApmWQxfKTUJqPP3-Kg6NU1Q";
    let token = format!("eyJhbGciOiJFUzI1NiJ9.{JOE}.{signature}");
    assert_eq!(check(&key, &token).unwrap()["iss"], "joe");

    let changed = token.replace("DtEh", "DtEi");
    assert_eq!(
        check(&key, &changed).unwrap_err(),
        "the token's signature is invalid"
    );
}

/// Made with OpenSSL.
#[test]
fn ps256_as_openssl_signs() {
    let key = json!({"kty": "RSA", "e": "AQAB", "n": "lpYIIWB1DD9mueEr4IMmHbk2FdORKIZUwiEXOBdIhPsQRJeIfKCXPN7hwITrbgQlDkrsOMtcBIMorA9nBqY2C4yFRM-9-BB2KYCeb4fOPCUTRHJBdOMzkicnWz58Wl-IkUKZDsadKfrSnlDg2nK2dg6cySRL8CanY1wbm4DgQzJbnYSOO4NcYfKp10pLWV1YXahUwSx_IN3XQusLCcmHjXX4XhE02fauim3his6mMfdtm9O4mKcOZZGCSwWX2yFbRFaNcdlOyaVxd47Bmc1NjfuJvsN9Nbea0VKDZ991CSFw124Gybb3QgYhyUzk7sZC2x2P2LgM2N4RkGYEbAxtMQ"});
    let token = "eyJhbGciOiJQUzI1NiJ9.eyJzdWIiOiJqb2UifQ.ZJ4pEHX3hCMFh17PzJcdKmulyOUyEm3BAukO1T8KmiPIYMjRTrPPYUSmqfqkTxePHdKKdndWyNAcrxpR_Dv2TeGiiNsoe4gIycw0zX69y21W2Hx77A4SDGXP6WvRIN0o6L6AoWf-b7bwHD7HTkH0RJDPYQLBzAeNRpjZ0DDh6Y1XJu31J3EGTblL8ZVE2aruGMyOX5Gb8k4o6hFRsyqjO5saTiCceSX50wep7tBcDcRASEvYulJ4MI6yJeOnvFcJIG1BaT3Z9_SC4Px4_CIozS-IorAAEwm0WywuaUnYG84qCMq_MoDWp63YaqIe4vJV2C97tj4Wd7NUx17y1d5zRQ";
    assert_eq!(check(&key, token).unwrap()["sub"], "joe");

    // A key bound to one algorithm verifies no other.
    let mut bound = key;
    bound["alg"] = "RS256".into();
    assert!(check(&bound, token).unwrap_err().contains("no key"));
}

/// The RSA modulus of the file has a leading zero, as some issuers write it.
#[test]
fn every_algorithm_verifies_only_the_claims_that_were_signed() {
    let file = include_str!("signed_by_openssl.json");
    let keys = Jwks::parse(file.as_bytes()).unwrap();
    let signed: Value = serde_json::from_str(file).unwrap();
    let tokens = signed["tokens"].as_object().unwrap();
    assert_eq!(tokens.len(), 8);
    for (algorithm, token) in tokens {
        let token = token.as_str().unwrap();
        let header = jsonwebtoken::decode_header(token).unwrap();
        let claims = verify_signature(token, &header, &keys).map_err(|error| error.reason);
        assert_eq!(claims.unwrap()["sub"], "joe", "{algorithm}");

        let parts: Vec<&str> = token.split('.').collect();
        let other_claims = [parts[0], JOE, parts[2]].join(".");
        let unsigned = [parts[0], parts[1], ""].join(".");
        for forged in [other_claims, unsigned] {
            let error = verify_signature(&forged, &header, &keys).unwrap_err();
            assert_eq!(error.reason, "the token's signature is invalid", "{algorithm}");
        }
    }
}

#[test]
fn jwks_keeps_only_signature_verification_keys() {
    let good = r#"{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}"#;
    let read = |keys: &str| Jwks::parse(format!(r#"{{"keys":[{keys}]}}"#).as_bytes());
    let others = r#"{"kty":"oct","k":"c2VjcmV0"},{"kty":"AKP","alg":"ML-DSA-44","pub":"x"},{"kty":"RSA"},7"#;
    assert!(read(&format!("{others},{good}")).is_ok());
    let reasons = read(others).unwrap_err();
    assert!(reasons.starts_with(
        "the JWKS has no key that can verify a signature; key without an ID is a shared secret"
    ));
    for bad in ["", &good.replace("{", r#"{"use":"enc","#)] {
        let error = read(bad).unwrap_err();
        assert_eq!(error, "the JWKS has no key that can verify a signature");
    }
    assert!(
        Jwks::parse(b"<html>")
            .unwrap_err()
            .starts_with("the JWKS is not valid JSON")
    );
    assert_eq!(Jwks::parse(b"{}").unwrap_err(), "the JWKS has no list of keys");
}
