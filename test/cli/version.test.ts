import assert from "node:assert/strict";
import { packageVersion } from "../../lib/package-root.ts";
import { FakeDockerApi } from "../fakes/docker-api.ts";
import { runSwarm, words } from "./harness.ts";

const OWN = packageVersion(import.meta.dirname);

describe("swarm version", () => {
  let api: FakeDockerApi;
  beforeEach(async () => {
    api = await FakeDockerApi.open();
    const json = {
      Platform: { Name: "Skep 0.6.0" },
      Version: "28.2.2",
      ApiVersion: "1.47",
      MinAPIVersion: "1.24",
      Os: "linux",
      Arch: "amd64",
      Components: [{ Name: "Skep", Version: "0.6.0", Details: {} }],
    };
    api.script(({ path }) => (path === "/version" ? { json } : undefined));
  });
  afterEach(() => api.close());

  it("shows this program and the swarmd that answers", async () => {
    const { out, status } = await runSwarm(["version"], api);
    assert.equal(status, 0);
    assert.match(out, new RegExp(`^Client:\n Version: +${OWN}\n Node\\.js version: `));
    const server = out.slice(out.indexOf("Server"));
    assert.equal(
      server,
      [
        "Server: Skep 0.6.0",
        " API version:      1.47 (minimum version 1.24)",
        " OS/Arch:          linux/amd64",
        " Skep:",
        "  Version:         0.6.0",
        "",
      ].join("\n"),
    );
  });

  it("has docker's fields for templates and JSON", async () => {
    const run = await runSwarm(words("version -f '{{.Client.Version}} {{.Server.Version}}'"), api);
    assert.equal(run.out, `${OWN} 28.2.2\n`);
    const json = JSON.parse((await runSwarm(words("version --format json"), api)).out) as {
      readonly Server: { readonly ApiVersion: string };
    };
    assert.equal(json.Server.ApiVersion, "1.47");
  });

  it("prints the client's version and fails when swarmd is unreachable", async () => {
    const { out, err, status } = await runSwarm(["version"], undefined);
    assert.equal(status, 1);
    assert.match(out, /^Client:\n(?: .*\n)+$/);
    assert.match(err, /^swarm: cannot reach swarmd/);
  });
});
