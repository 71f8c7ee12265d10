import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdir, mkdtemp, readFile, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { endpointOf, type ConnectionFlags } from "../../cli/connection.ts";
import { FakeDockerApi } from "../fakes/docker-api.ts";
import { contextOf, runSwarm, words, type World } from "./harness.ts";
import { fillSwarm } from "./objects.ts";

describe("contexts", () => {
  let dir: string;
  let world: World;
  const swarm = (line: string, more: World = {}) =>
    runSwarm(words(line), undefined, { ...world, ...more });
  const ok = async (line: string, more: World = {}): Promise<string> => {
    const { status, out, err } = await swarm(line, more);
    assert.equal(status, 0, err);
    return out;
  };

  beforeEach(async () => {
    dir = await mkdtemp(path.join(tmpdir(), "swarm-context-"));
    const files = { "ca.pem": "CA", "cert.pem": "CERT", "key.pem": "KEY", token: "t" };
    world = { configDir: path.join(dir, "skep"), files: absolute(files) };
    await ok(
      "context create prod -H tcp://10.0.0.1 --tlscacert ca.pem --tlscert cert.pem --tlskey key.pem",
    );
    await ok("context create lab --host unix:///lab.sock --description 'my lab'");
  });
  afterEach(() => rm(dir, { recursive: true }));

  /** The same files as absolute paths, as a context has them. */
  const absolute = (files: Readonly<Record<string, string>>) => ({
    ...files,
    ...Object.fromEntries(Object.entries(files).map(([name, text]) => [path.resolve(name), text])),
  });

  it("select the server: flags, then variables, then the current context", async () => {
    const urlOf = (flags: ConnectionFlags, env: Readonly<Record<string, string>> = {}): string =>
      endpointOf(flags, contextOf(undefined, { ...world, env })).url;
    const all = { SWARM_HOST: "unix:///env.sock", SWARM_CONTEXT: "prod" };
    assert.equal(urlOf({}), "unix:///nowhere/swarm.sock");
    await ok("context use lab");
    assert.equal(urlOf({}), "unix:///lab.sock");
    assert.equal(urlOf({}, { SWARM_CONTEXT: "prod" }), "tcp://10.0.0.1");
    assert.equal(urlOf({}, { SWARM_CONTEXT: "default" }), "unix:///nowhere/swarm.sock");
    assert.equal(urlOf({}, all), "unix:///env.sock");
    assert.equal(urlOf({ swarmContext: "lab" }, all), "unix:///lab.sock");
    assert.equal(urlOf({ swarmContext: "default" }, all), "unix:///env.sock");
    assert.equal(urlOf({ swarmHost: "unix:///flag.sock" }, all), "unix:///flag.sock");
    assert.throws(() => urlOf({ swarmHost: "unix:///x", swarmContext: "lab" }), /not both/);
    await ok("context use default");
    assert.equal(urlOf({}), "unix:///nowhere/swarm.sock");
  });

  it("have certificates of their own, which flags replace and variables do not", () => {
    const certificatesOf = (flags: ConnectionFlags) => {
      const env = { SWARM_CERT_PATH: "/env", SWARM_TOKEN_FILE: "/env/token" };
      const endpoint = endpointOf(flags, contextOf(undefined, { ...world, env }));
      assert.equal(endpoint.kind, "tcp");
      return endpoint.kind === "tcp" ? endpoint.certificates : undefined;
    };
    const saved = {
      ca: path.resolve("ca.pem"),
      cert: path.resolve("cert.pem"),
      key: path.resolve("key.pem"),
    };
    assert.deepEqual(certificatesOf({ swarmContext: "prod" }), saved);
    const flags = { swarmContext: "prod", tlscacert: "/other.pem" };
    assert.deepEqual(certificatesOf(flags), { ...saved, ca: "/other.pem" });
  });

  it("apply to every command, given before or after the subcommand", async () => {
    const api = await FakeDockerApi.open();
    fillSwarm(api);
    await ok(`context create here -H ${api.host}`);
    assert.match(await ok("--context here node ls -q"), /^aa0/);
    assert.match(await ok("node ls -q --context here"), /^aa0/);
    assert.match(await ok("node ls -q", { env: { SWARM_CONTEXT: "here" } }), /^aa0/);
    assert.match(await ok("__complete -- --context here node inspect a"), /^alpha\t/);
    await ok("context use here");
    assert.match(await ok("node ls -q"), /^aa0/);
    assert.match(await ok("__complete -- node inspect a"), /^alpha\t/);
    await api.close();
    assert.match(await ok("__complete -- context use l"), /^lab\n/);
  });

  it("are listed, shown, changed and removed as docker's", async () => {
    await ok("context use prod");
    assert.equal(await ok("context show"), "prod\n");
    assert.equal(await ok("context show", { env: { SWARM_HOST: "unix:///x" } }), "default\n");
    const table = (await ok("context ls")).split("\n").map((line) => line.trimEnd());
    assert.match(
      table[1] ?? "",
      /^default +SWARM_HOST, or else .* unix:\/\/\/nowhere\/swarm\.sock$/,
    );
    assert.match(table[2] ?? "", /^lab +my lab +unix:\/\/\/lab\.sock$/);
    assert.match(table[3] ?? "", /^prod \* +tcp:\/\/10\.0\.0\.1$/);
    assert.equal(await ok("context inspect -f {{.Endpoints.docker.Host}}"), "tcp://10.0.0.1\n");
    await ok("context update prod -H tcp://10.0.0.2:1");
    const [prod] = JSON.parse(await ok("context inspect prod")) as [object];
    assert.deepEqual(prod, {
      Name: "prod",
      Metadata: {},
      Endpoints: { docker: { Host: "tcp://10.0.0.2:1", SkipTLSVerify: false } },
      TLSMaterial: { docker: ["ca.pem", "cert.pem", "key.pem"].map((name) => path.resolve(name)) },
    });
    const refused = await swarm("context rm prod lab");
    assert.deepEqual([refused.status, refused.out], [1, "lab\n"]);
    assert.match(refused.err, /context prod is in use/);
    await ok("context rm -f prod");
    assert.equal(await ok("context ls -q"), "default\n");
  });

  it("store paths but no key, in owner-only files", async () => {
    const file = path.join(dir, "skep/contexts/prod.json");
    assert.equal((await stat(file)).mode & 0o777, 0o600);
    assert.equal((await stat(path.dirname(file))).mode & 0o777, 0o700);
    assert.ok(!(await readFile(file, "utf8")).includes("KEY"));
  });

  it("import a Docker context without moving its files", async () => {
    const id = createHash("sha256").update("old").digest("hex");
    const [meta, tls] = ["meta", "tls"].map((kind) => path.join(dir, "contexts", kind, id));
    await mkdir(meta!, { recursive: true });
    await mkdir(path.join(tls!, "docker"), { recursive: true });
    const endpoint = { Host: "tcp://10.0.0.9:2376", SkipTLSVerify: false };
    const json = { Name: "old", Metadata: { Description: "d" }, Endpoints: { docker: endpoint } };
    await writeFile(path.join(meta!, "meta.json"), JSON.stringify(json));
    await writeFile(path.join(tls!, "docker/ca.pem"), "CA");
    const env = { DOCKER_CONFIG: dir };
    await ok("context create old --from-docker old", { env });
    const [old] = JSON.parse(await ok("context inspect old")) as [object];
    assert.deepEqual(old, {
      Name: "old",
      Metadata: { Description: "d" },
      Endpoints: { docker: endpoint },
      TLSMaterial: { docker: [path.join(tls!, "docker/ca.pem")] },
    });
    assert.match((await swarm("context create x --from-docker x", { env })).err, /docker has no/);
  });

  it("reject invalid settings, with the next step", async () => {
    const cases = [
      ["context create prod -H unix:///x", /context prod already exists/],
      ["context create default -H unix:///x", /already exists/],
      ["context create ../x -H unix:///x", /invalid context name/],
      ["context create new", /needs an address/],
      ["context create new -H ftp://host", /invalid host "ftp:\/\/host"/],
      ["context create new -H tcp://h --tlscacert gone", /cannot read .*gone: no such file/],
      ["context use gone", /no such context: gone\. "swarm context ls" lists them/],
      ["--context gone node ls", /no such context: gone/],
      ["--context lab -H unix:///x node ls", /either --host or --context/],
    ] as const;
    for (const [line, message] of cases) {
      const { status, err } = await swarm(line);
      assert.equal(status, 1, line);
      assert.match(err, message);
    }
    await writeFile(path.join(dir, "skep/contexts/lab.json"), "{");
    assert.match((await swarm("--context lab node ls")).err, /lab\.json is damaged/);
    assert.match(await ok("context ls"), /lab .*is damaged/);
  });
});
