import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MAY_BUFFER_FILE, outdatedCaddy } from "../../../manager/sites/caddy/version.ts";
import { inputsOf, SCRIPT } from "../../../manager/sites/proxy-updates.ts";

const host = (name: string, pem: string) => {
  return { name, routes: [], isOwn: false, digest: pem, certificate: { pem, expiresAtMs: 0 } };
};

describe("the command that updates a proxy", () => {
  let directory: string;
  beforeEach(() => {
    directory = fs.mkdtempSync(join(tmpdir(), "skep-proxy-"));
    fs.mkdirSync(join(directory, "files"));
    fs.writeFileSync(join(directory, "caddy"), "#!/bin/sh\ncat", { mode: 0o755 });
  });
  afterEach(() => fs.rmSync(directory, { recursive: true }));

  function run(
    hosts: ReturnType<typeof host>[],
    before = {},
    cutAt = Infinity,
    markers: string[] = [],
  ) {
    const wanted = { hosts, markers, digests: {}, config: '{"apps":{}}' };
    const env = { PATH: `${directory}:/usr/bin:/bin` };
    const results = inputsOf(wanted, before).map((text) =>
      spawnSync("sh", ["-c", SCRIPT, "sh", join(directory, "files")], {
        input: text.slice(0, cutAt),
        env,
      }),
    );
    const status = Math.max(...results.map((one) => one.status!));
    const stdout = results.map((one) => one.stdout).join("|");
    const read = (name: string) => [name, fs.readFileSync(join(directory, "files", name), "utf8")];
    return [
      status,
      String(stdout),
      Object.fromEntries(fs.readdirSync(join(directory, "files")).map(read)),
    ];
  }

  it("writes the certificates that have changed, removes the others' and loads the configuration", () => {
    assert.deepEqual(run([]), [0, '{"apps":{}}', {}]);
    run([host("a.test", "A 1\nkey\n"), host("b.test", "B\n"), host("c.test", "C\n")]);
    const files = { "a.test": "A 2\n", "b.test": "B\n" };
    assert.deepEqual(run([host("a.test", "A 2\n"), host("b.test", "same")], { "b.test": "same" }), [
      0,
      '{"apps":{}}',
      files,
    ]);
  });

  it("gives a wildcard a file that is no pattern, and removes it again", () => {
    const exact = host("a.test", "A\n");
    assert.deepEqual(run([host("*.test", "W\n"), exact])[2], { "_.test": "W\n", "a.test": "A\n" });
    assert.deepEqual(run([exact])[2], { "a.test": "A\n" });
  });

  it("keeps a file for each service whose requests are queued, for as long as they are", () => {
    const hosts = [host("a.test", "A\n")];
    const files = { "a.test": "A\n", "hold@10.0.0.2": "held" };
    for (const before of [{}, files])
      assert.deepEqual(run(hosts, before, Infinity, ["hold@10.0.0.2"])[2], files);
    assert.deepEqual(run(hosts, files)[2], { "a.test": "A\n" });
  });

  it("lets only a Caddy that is known to be 2.11 or later read uploads first", () => {
    const mayBuffer = (version: string) => {
      const program = `#!/bin/sh\n[ "$1" != version ] || echo '${version}'`;
      fs.writeFileSync(join(directory, "caddy"), program);
      run([]);
      return MAY_BUFFER_FILE in run([])[2];
    };
    const recent = ["v2.11.1 h1:iOlp=", "2.12.0", "v2.20.3"];
    const versions = [...recent, "v2.10.2 h1:g/gT=", "v2.8.4", "v2.1.1", "unknown", ""];
    assert.deepEqual(versions.filter(mayBuffer), recent);
  });

  it("sends the temporary certificate once, and keeps it", () => {
    const wanted = { hosts: [], markers: [], digests: {}, config: "{}", temporary: "T\n" };
    assert.deepEqual(inputsOf(wanted, {}), ["temporary@\ntemporary@ T\\n\n\n{}"]);
    assert.deepEqual(inputsOf(wanted, { "temporary@": "temporary@" }), ["temporary@\n\n{}"]);
  });

  it("sends many certificates in parts, and the configuration last", () => {
    const hosts = Array.from({ length: 60 }, (_, at) => host(`n${at}.test`, `${at}\n`));
    const files = Object.fromEntries(hosts.map(({ name, digest }) => [name, digest]));
    assert.deepEqual(run(hosts), [0, '||{"apps":{}}', files]);
  });

  it("changes nothing if its input breaks off", () => {
    run([host("a.test", "A\n")]);
    for (const cutAt of [0, 3, 7, 16])
      assert.deepEqual(run([host("b.test", "a long certificate\n")], {}, cutAt), [
        1,
        "",
        { "a.test": "A\n" },
      ]);
  });
});

describe("the version of a proxy's Caddy", () => {
  it("is outdated before 2.11.2", () => {
    const log = '{"level":"info","ts":1798982799.2,"msg":"using config from stdin"}';
    const of = (version: string) => outdatedCaddy(`${version} ${log}`);
    assert.deepEqual(["v2.8.4 h1:q3pe=", "2.9.0", "v2.11.1"].map(of), ["2.8.4", "2.9.0", "2.11.1"]);
    for (const version of ["v2.11.2 h1:iOlp=", "v2.11.10", "v2.12.0-beta.1", "v3.0.0", "unknown"])
      assert.equal(of(version), "");
  });
});
