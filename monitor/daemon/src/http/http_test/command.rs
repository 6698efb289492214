//! Tests of `/v1/command` with a scripted core.

use super::*;

#[tokio::test]
async fn commands_pass_with_their_input() {
    let (core, asked) =
        ScriptedCore::new().on("osd new", 0, "done", "3\n").on("auth get", -2, "no such key", "").start();
    let post = async |body: Value| {
        let headers = [("content-type", "application/json")];
        send(&core, request(Method::POST, "/v1/command", &headers, &body.to_string())).await
    };
    let created = post(json!({"command": {"prefix": "osd new"}, "input": "{}"})).await;
    assert_eq!(created.json(), json!({"message": "done", "output": "3\n"}));
    assert_eq!(*asked.borrow(), [r#"{"prefix":"osd new"} {}"#]);
    let missing = post(json!({"command": {"prefix": "auth get"}})).await;
    assert_eq!((missing.status, &missing.json()["code"]), (StatusCode::NOT_FOUND, &json!(-2)));
    for command in [json!("status"), json!({}), json!({"prefix": 1})] {
        assert_eq!(post(json!({ "command": command })).await.status, StatusCode::BAD_REQUEST);
    }
    assert_eq!(asked.borrow().len(), 2);
}
