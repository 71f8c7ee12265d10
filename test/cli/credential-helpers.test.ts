import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { FakeDockerApi } from "../fakes/docker-api.ts";
import { assertMentions } from "../assert-error.ts";
import { runSwarm } from "./harness.ts";

const REGISTRY = "registry.example:5000";
const HUB = "https://index.docker.io/v1/";
const IN_FILE = { [REGISTRY]: { auth: btoa("bob:stored") } };

/** Scripts by the names of their helpers. */
const HELPERS = {
  ann: `echo '{"ServerURL":"x","Username":"ann","Secret":"hunter2"}'`,
  token: `echo '{"Username":"<token>","Secret":"hunter2"}'`,
  none: "echo credentials not found in native keychain; exit 1",
  blank: `echo '{"Username":"","Secret":""}'`,
  locked: "echo the keyring is locked; exit 1",
  garbled: `echo '{"Secret":"hunter2'`,
  failing: `echo '{"Secret":"hunter2"}'; exit 3`,
};

describe("--with-registry-auth with Docker's credential helpers", () => {
  let api: FakeDockerApi;
  let dir: string;

  beforeEach(async () => {
    dir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-helpers-"));
    for (const [name, script] of Object.entries(HELPERS)) {
      const text = `#!/bin/sh\nread -r input; echo "$* $input" >>${dir}/calls\n${script}\n`;
      fs.writeFileSync(path.join(dir, `docker-credential-${name}`), text, { mode: 0o755 });
    }
    api = await FakeDockerApi.open();
    api.script(({ path: route }) => {
      if (route === "/services/create") return { status: 201, json: { ID: "new" } };
      if (!route.startsWith("/distribution/")) return undefined;
      return { json: { Descriptor: { digest: `sha256:${"2".repeat(64)}` } } };
    });
  });

  afterEach(async () => {
    fs.rmSync(dir, { recursive: true });
    await api.close();
  });

  const create = (config: object, image = `${REGISTRY}/web:1`) =>
    runSwarm(["service", "create", "-d", "--with-registry-auth", image], api, {
      env: { DOCKER_CONFIG: "/docker", PATH: dir },
      files: { "/docker/config.json": JSON.stringify(config) },
    });

  function sent(): unknown {
    const header = api.received("POST", "/services/").at(-1)!.headers["x-registry-auth"];
    return header && JSON.parse(Buffer.from(String(header), "base64url").toString());
  }

  const ann = { username: "ann", password: "hunter2" };
  const bob = { username: "bob", password: "stored" };
  for (const [what, config, login] of [
    ["that of credsStore before the file's", { credsStore: "ann", auths: IN_FILE }, ann],
    [
      "that of credHelpers first",
      { credsStore: "locked", credHelpers: { [REGISTRY]: "ann" } },
      ann,
    ],
    ["an identity token", { credsStore: "token" }, { identitytoken: "hunter2" }],
    ["the file's if the helper has none", { credsStore: "none", auths: IN_FILE }, bob],
    ["the file's if the helper's is blank", { credsStore: "blank", auths: IN_FILE }, bob],
    [
      "the file's for an exempted registry",
      { credsStore: "ann", credHelpers: { [REGISTRY]: "" }, auths: IN_FILE },
      bob,
    ],
    ["none of another registry's helper", { credHelpers: { other: "ann" }, auths: IN_FILE }, bob],
  ] as const)
    it(`sends ${what}`, async () => {
      const { status, err } = await create(config);
      assert.deepEqual([status, err], [0, ""]);
      assert.deepEqual(sent(), { ...login, serveraddress: REGISTRY });
    });

  it("asks once, on standard input, and for Docker Hub by its address", async () => {
    await create({ credsStore: "ann" }, "web:1");
    assert.equal(fs.readFileSync(path.join(dir, "calls"), "utf8"), `get ${HUB}\n`);
  });

  it("warns if there is no login", async () => {
    const { status, err } = await create({ credsStore: "none" });
    assert.deepEqual([status, sent()], [0, undefined]);
    assert.match(err, /^No credentials for .* Next: docker login\n$/);
  });

  it("warns and sends the file's login if the helper fails", async () => {
    const { err } = await create({ credsStore: "absent", auths: IN_FILE });
    assertMentions(err, "config.json", "docker-credential-absent", "PATH");
    assert.deepEqual(sent(), { ...bob, serveraddress: REGISTRY });
  });

  for (const [credsStore, reason] of [
    ["absent", "it is not in PATH. Next: make"],
    ["locked", "the keyring is locked. Next: make"],
    ["garbled", "its reply is not JSON"],
    ["failing", "exit code 3"],
  ])
    it(`creates nothing and prints no secret if the helper is ${credsStore}`, async () => {
      const { status, err } = await create({ credsStore });
      assert.deepEqual([status, api.received("POST", "/services/")], [1, []]);
      assert.ok(err.includes(`${REGISTRY} from docker-credential-${credsStore}: ${reason}`), err);
      assert.doesNotMatch(err, /hunter2/);
    });
});
