//! Tests how `postgres-template` affects an application's outside state and secrets.

use scenario::Scenario;
use scenario::application::Application;

fn with_template() -> Application {
    let mut application = Application::new("shop");
    application.process.postgres_template = Some("postgres://me:hunter2@db/shop".to_owned());
    application.process.dependencies.push("postgres://db".to_owned());
    application
}

#[test]
fn only_other_real_dependencies_are_outside_state() {
    let mut application = with_template();
    application.process.reset = Some("psql -f fixtures.sql".to_owned());
    application.process.dependencies.push("http://payments=stub".to_owned());
    assert!(!application.has_outside_state());
    application.process.dependencies.push("tcp://cache:6379".to_owned());
    assert!(application.has_outside_state());
}

#[test]
fn the_password_is_redacted() {
    let scenario = Scenario { application: Some(with_template().into()), ..Scenario::default() };
    let text = scenario.to_toml();
    assert!(text.contains("postgres-template") && !text.contains("hunter2"), "{text}");
}
