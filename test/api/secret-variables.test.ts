import assert from "node:assert/strict";
import { redacted } from "../../api/local/secret-variables.ts";
import { SECRET_ENV_LABEL } from "../../contract/api/labels.ts";

describe("an inspected container", () => {
  const container = (Labels: Record<string, string>) => ({
    Config: { Env: ["USER=app", "PASSWORD=the-value"], Labels },
    State: { Pid: 7, Health: { Log: [{ ExitCode: 2, Output: "bad password the-value" }] } },
  });

  it("shows a secret variable neither in its environment nor in its health log", () => {
    const { Config, State } = redacted(container({ [SECRET_ENV_LABEL]: "PASSWORD=db" }));
    assert.deepEqual(Config.Env, ["USER=app", "PASSWORD=<redacted>"]);
    assert.deepEqual(State, { Pid: 7, Health: { Log: [{ ExitCode: 2, Output: "<redacted>" }] } });
  });

  it("is unchanged without secret variables", () => {
    assert.deepEqual(redacted(container({})), container({}));
  });
});
