//! Finds the session of a request, and opens one for the token or for a user's SASL credentials.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{Method, StatusCode, header::SET_COOKIE};
use axum::response::{IntoResponse as _, Redirect, Response};
use cli_io::error::{CliError, ClientError};
use config::{SaslMechanism, Secret};
use subtle::ConstantTimeEq as _;
use tokio::sync::Semaphore;

use super::guard::header;
use super::response;
use crate::audit_events;
use crate::request::{Console, PageRequest, Params, within};
use crate::sessions::User;
use crate::settings::Authentication;
use crate::ui::form::{Control, Field, post_form};
use crate::ui::markup::{Tone, prose};
use crate::ui::page::{Page, PageError};
use crate::ui::panels::{Card, notice, paragraph};

/// Room for a record of 1 MiB in which every byte is percent-encoded.
const FORM_BYTES_MAX: usize = 4 << 20;
const SIGN_IN_BYTES_MAX: usize = 32 << 10;
const BODY_TIMEOUT: Duration = Duration::from_secs(30);
const SIGN_IN_TIMEOUT: Duration = Duration::from_secs(15);
const MECHANISMS: [&str; 3] = ["SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"];

/// Brokers delay the response to a wrong password, so few concurrent attempts make guessing slow.
static SIGN_INS: Semaphore = Semaphore::const_new(4);

/// Returns the request with its session, or the response that asks for credentials or rejects it.
pub async fn authenticate(console: Arc<Console>, request: Request) -> Result<PageRequest, Box<Response>> {
    let (parts, body) = request.into_parts();
    let query = Params::parse(parts.uri.query().unwrap_or_default().as_bytes());
    let here = query.href(parts.uri.path()).with("token", "").to_string();
    if !query.get("token").is_empty() && parts.method == Method::GET {
        return Err(open_with_token(&console, &parts, query.get("token"), &here).into());
    }
    let security_version = console.monitor.state.lock().security.version;
    let id = session_id(&parts).unwrap_or_default();
    let Some(session) = console.sessions.get_verified(id, security_version).await else {
        let next = if parts.method == Method::GET {
            here.as_str()
        } else {
            "/"
        };
        return Err(sign_in_page(&console, next, &Params::default(), None).into());
    };

    let reject = |error: PageError| Box::new(response::for_session(&error.into(), &console, &session));
    let is_post = parts.method == Method::POST;
    let params = if is_post {
        read_form(body, FORM_BYTES_MAX).await.map_err(reject)?
    } else {
        query
    };
    if is_post && !is_equal(params.get("csrf"), &session.csrf_token) {
        return Err(reject(PageError::forbidden(
            "This form belongs to another session. Open it again.",
        )));
    }
    let path = parts.uri.path().to_owned();
    let is_refresh = parts.headers.contains_key("millrace-refresh");
    Ok(PageRequest {
        console,
        session,
        host: audit_events::host(&parts),
        path,
        params,
        is_post,
        is_refresh,
    })
}

/// Handles the sign-in form. It has no CSRF token, because the guard has checked its origin.
pub async fn sign_in(console: Arc<Console>, request: Request) -> Response {
    let (parts, body) = request.into_parts();
    let form = match read_form(body, SIGN_IN_BYTES_MAX).await {
        Ok(form) => form,
        Err(error) => return response::anonymous(&error.into()),
    };
    let Authentication::SignIn(brokers) = &console.settings.authentication else {
        return open_with_token(&console, &parts, form.get("token").trim(), form.get("next"));
    };
    let attempt = async {
        let mechanism = SaslMechanism::from_name(form.get("mechanism"))
            .filter(|mechanism| MECHANISMS.contains(&mechanism.name()));
        let mechanism = mechanism.ok_or_else(|| CliError::usage("Choose a mechanism."))?;
        let _permit = SIGN_INS.acquire().await;
        let brokers = console
            .settings
            .conn_config
            .with_brokers(console.monitor.listener_addresses(brokers));
        let user = User::sign_in(
            brokers,
            mechanism,
            form.get("user").trim(),
            Secret::new(form.get("password")),
        );
        user.await.map_err(for_sign_in_form)
    };
    match within(SIGN_IN_TIMEOUT, attempt).await {
        Ok(user) => open_session(&console, &parts, Some(user), form.get("next")),
        Err(error) => {
            audit_events::rejected(&console, &parts, Some(form.get("user")), &error.message);
            sign_in_page(&console, form.get("next"), &form, Some(&error.message))
        }
    }
}

/// Ends the session.
pub async fn sign_out(console: Arc<Console>, request: Request) -> Response {
    match authenticate(console, request).await {
        Ok(request) => {
            request.console.sessions.close(&request.session.id);
            Redirect::to("/").into_response()
        }
        Err(response) => *response,
    }
}

/// The CLI's message would advise changing a properties file.
fn for_sign_in_form(error: CliError) -> CliError {
    match error {
        CliError::Client(ClientError::AuthFailed {
            has_wrong_credentials: true,
            ..
        }) => CliError::Failed("The user name or the password is wrong.".to_owned()),
        other => other,
    }
}

fn open_with_token(console: &Console, parts: &Parts, given: &str, next: &str) -> Response {
    match &console.settings.authentication {
        Authentication::Token { token, .. } if is_equal(given, token.reveal()) => {
            open_session(console, parts, None, next)
        }
        _ => {
            audit_events::rejected(console, parts, None, "wrong token");
            sign_in_page(
                console,
                next,
                &Params::default(),
                Some("The token is wrong. The console may have restarted."),
            )
        }
    }
}

/// Redirects, so that the token leaves the address bar and a reload does not post the password again.
fn open_session(console: &Console, parts: &Parts, user: Option<User>, next: &str) -> Response {
    audit_events::signed_in(console, parts, user.as_ref());
    let session = console
        .sessions
        .open(user, console.monitor.state.lock().security.version);
    let secure = if console.settings.tls.is_some() {
        "; Secure"
    } else {
        ""
    };
    let cookie = format!(
        "{}={}; Path=/; HttpOnly; SameSite=Lax{secure}",
        cookie_name(parts),
        session.id
    );
    // Browsers take `//host` and `/\host` as links to another site.
    let is_local = next.starts_with('/')
        && !next.starts_with("//")
        && next.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\');
    (
        [(SET_COOKIE, cookie)],
        Redirect::to(if is_local { next } else { "/" }),
    )
        .into_response()
}

fn sign_in_page(console: &Console, next: &str, form: &Params, error: Option<&str>) -> Response {
    let secret = |name, label| {
        Field::new(name, label, "")
            .control(Control::Input("password"))
            .required()
    };
    let (intro, mut fields) = match console.settings.authentication {
        Authentication::Token { .. } => (
            "Open the address that `millrace console` or `millrace up` has printed, or enter the token.",
            vec![secret("token", "Token")],
        ),
        Authentication::SignIn(_) => (
            "Use the SASL credentials of your Kafka client. Your ACLs decide what you see.",
            vec![
                form.field("user", "User name").required(),
                secret("password", "Password"),
                form.field("mechanism", "Mechanism")
                    .options(MECHANISMS.map(|mechanism| (mechanism, mechanism))),
            ],
        ),
    };
    fields.push(Field::hidden("next", next));
    let card = Card::new("sign-in", "Credentials").around([
        paragraph(prose(intro)),
        post_form("/sign-in", "", fields, "Sign in"),
    ]);
    let page = Page::new("", "Sign in")
        .with(error.map(|error| notice(Tone::Bad, error)))
        .with([card]);
    response::anonymous(&Page {
        status: StatusCode::UNAUTHORIZED,
        ..page
    })
}

/// Browsers send a cookie to every port of its host, so two consoles on one machine need different names.
fn cookie_name(parts: &Parts) -> String {
    let port = header(&parts.headers, "host").and_then(|host| host.rsplit_once(':')?.1.parse::<u16>().ok());
    format!("millrace-session-{}", port.unwrap_or_default())
}

fn session_id(parts: &Parts) -> Option<&str> {
    let name = cookie_name(parts);
    // The cookies of other programs on this host need not be ASCII.
    let cookies = parts
        .headers
        .get("cookie")?
        .as_bytes()
        .split(|byte| *byte == b';');
    let mut pairs = cookies.filter_map(|cookie| str::from_utf8(cookie).ok()?.trim().split_once('='));
    pairs.find(|(other, _)| *other == name).map(|(_, id)| id)
}

async fn read_form(body: Body, limit: usize) -> Result<Params, PageError> {
    match tokio::time::timeout(BODY_TIMEOUT, to_bytes(body, limit)).await {
        Ok(Ok(bytes)) => Ok(Params::parse_form(&bytes)),
        Ok(Err(_)) => Err(PageError::new(
            StatusCode::PAYLOAD_TOO_LARGE,
            format!(
                "A form may have at most {} KiB. Use the command line for more.",
                limit >> 10
            ),
        )),
        Err(_) => Err(PageError::new(
            StatusCode::REQUEST_TIMEOUT,
            "The form did not arrive in time. Send it again.",
        )),
    }
}

fn is_equal(given: &str, secret: &str) -> bool {
    given.as_bytes().ct_eq(secret.as_bytes()).into()
}
