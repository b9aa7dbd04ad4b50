//! Maps the paths to their pages.

use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::from_fn_with_state;
use axum::response::{IntoResponse as _, Redirect, Response};
use axum::routing::{MethodFilter, MethodRouter, get, on};

use super::{authentication, guard, response};
use crate::audit_events;
use crate::pages::{
    changes, clients, cluster, config, download, group, group_history, groups, history, mirrors, records,
    risks, schemas, security, topic, topics, traffic, transactions,
};
use crate::request::{Console, PageRequest};
use crate::ui::page::{LIVE_INTERVAL, Page, PageError};

/// The path, the content type and the content of each static file.
const ASSETS: [(&str, &str, &str); 3] = [
    (
        "/assets/console.css",
        "text/css; charset=utf-8",
        include_str!("../../assets/console.css"),
    ),
    (
        "/assets/console.js",
        "text/javascript; charset=utf-8",
        include_str!("../../assets/console.js"),
    ),
    (
        "/assets/logo.svg",
        "image/svg+xml",
        include_str!("../../assets/logo.svg"),
    ),
];

/// Returns the routes. Only the assets and the sign-in form are served without a session.
pub fn router(console: Arc<Console>) -> Router {
    let read = MethodFilter::GET;
    let post = MethodFilter::POST;
    let assets = ASSETS
        .into_iter()
        .fold(Router::new(), |router, (path, kind, content)| {
            router.route(path, get(([("content-type", kind)], content)))
        });
    let from_state = |show: fn(&PageRequest) -> Result<Page, PageError>| {
        page(&console, read, async move |request| show(request))
    };
    assets
        .route("/", from_state(cluster::show))
        .route("/risks", from_state(risks::show))
        .route("/topics", from_state(topics::show))
        .route("/topic", from_state(topic::show))
        .route("/topic/traffic", page(&console, read, traffic::show))
        .route("/group/history", page(&console, read, group_history::show))
        .route("/groups", from_state(groups::show))
        .route("/group", from_state(group::show))
        .route("/transactions", from_state(transactions::show))
        .route("/mirrors", from_state(mirrors::show))
        .route("/security", from_state(security::show))
        .route("/history", from_state(history::show))
        .route("/history/diff", page(&console, read, history::diff::show))
        .route("/security/explain", page(&console, read, security::explain))
        .route("/records", page(&console, read, records::show))
        .route("/records/export", local(&console, read, serve_download))
        .route("/clients", page(&console, read, clients::show))
        .route("/result", from_state(changes::result))
        .route("/schemas", page(&console, read, schemas::list))
        .route("/subject", page(&console, read, schemas::subject))
        .route("/config", page(&console, read, config::show))
        .route("/change/{kind}", page(&console, read.or(post), changes::preview))
        .route("/confirm", page(&console, post, changes::confirm))
        .route(
            "/sign-in",
            local(&console, post, authentication::sign_in).get(Redirect::to("/")),
        )
        .route("/sign-out", local(&console, post, authentication::sign_out))
        .fallback_service(from_state(|_| {
            Err(PageError::new(
                StatusCode::NOT_FOUND,
                "The console has no such page.",
            ))
        }))
        .layer(from_fn_with_state(Arc::clone(&console), guard::guard))
}

/// Serves a page to authenticated users.
fn page(
    console: &Arc<Console>,
    methods: MethodFilter,
    show: impl AsyncFn(&PageRequest) -> Result<Page, PageError> + Copy + Send + Sync + 'static,
) -> MethodRouter {
    local(console, methods, move |console, request| async move {
        let is_browser =
            guard::header(request.headers(), "accept").is_some_and(|types| types.contains("text/html"));
        let request = match authentication::authenticate(console, request).await {
            Ok(request) => request,
            Err(response) => return *response,
        };
        let page = show(&request).await.unwrap_or_else(|error| {
            // These pages need no request to the cluster, and may be there in a moment.
            let may_pass = !request.is_post && matches!(error.status, StatusCode::SERVICE_UNAVAILABLE);
            Page {
                refresh: may_pass.then_some(LIVE_INTERVAL),
                ..error.into()
            }
        });
        audit_events::responded(&request, page.status);
        // Back and reload work only for a page that a GET has returned.
        if request.is_post && is_browser {
            return Redirect::to(&format!("/result?id={}", request.session.results.add(page)))
                .into_response();
        }
        response::for_session(&page, &request.console, &request.session)
    })
}

async fn serve_download(console: Arc<Console>, request: Request) -> Response {
    match authentication::authenticate(console, request).await {
        Ok(request) => {
            let response = download::send(&request).await.unwrap_or_else(|error| {
                response::for_session(&error.into(), &request.console, &request.session)
            });
            audit_events::responded(&request, response.status());
            response
        }
        Err(response) => *response,
    }
}

/// Runs a handler that is not `Send` on this thread. It finishes even if the browser disconnects, so a change is never
/// abandoned halfway.
fn local<F: Future<Output = Response> + 'static>(
    console: &Arc<Console>,
    methods: MethodFilter,
    handle: impl Fn(Arc<Console>, Request) -> F + Clone + Send + Sync + 'static,
) -> MethodRouter {
    let console = Arc::clone(console);
    on(methods, move |request: Request| {
        let handling = task::spawn_local_isolated(handle(console, request));
        async {
            task::join(handling)
                .await
                .unwrap_or_else(|| StatusCode::INTERNAL_SERVER_ERROR.into_response())
        }
    })
}
