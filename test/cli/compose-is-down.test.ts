import assert from "node:assert/strict";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { checkComposeIsDown } from "../../cli/stack/data-directories.ts";
import { assertMentions } from "../assert-error.ts";
import { contextOf } from "./harness.ts";

describe("the check that Compose no longer runs a project with data", () => {
  let dir: string;
  beforeEach(() => {
    dir = fs.mkdtempSync(join(tmpdir(), "skep-compose-down-"));
  });
  afterEach(() => fs.rmSync(dir, { recursive: true }));

  /** What it prints if `script` is the program `docker`. */
  async function check(script?: string): Promise<string> {
    if (script) fs.writeFileSync(join(dir, "docker"), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    let printed = "";
    const context = contextOf(undefined, { env: { PATH: dir } }, (_, text) => (printed += text));
    await checkComposeIsDown("shop", true, context);
    return printed;
  }

  it("refuses while a container of Compose runs", () =>
    assert.rejects(check("echo task="), /still runs under Compose/));

  it("warns if the user may not ask the engine", async () => {
    const denied =
      "echo permission denied while trying to connect to the Docker daemon >&2; exit 1";
    assertMentions(await check(denied), "Warning: ", "project shop", "sudo docker compose ps");
  });

  it("is silent without Docker, and while its engine is off", async () => {
    assert.equal(await check(), "");
    assert.equal(await check("echo Cannot connect to the Docker daemon >&2; exit 1"), "");
  });
});
