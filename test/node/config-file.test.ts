import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { SYSTEM_SOCKET, SYSTEM_STATE } from "../../contract/default-paths.ts";
import { swarmdCommand, type SwarmdOptions } from "../../node/options.ts";
import { validate } from "../../node/validate.ts";
import { blockWith, ROOT } from "../docs/blocks.ts";
import { run } from "../system/swarm-process.ts";
import { withEnv } from "../with-env.ts";

const DEFAULTS = { stateDir: SYSTEM_STATE, socket: SYSTEM_SOCKET, hostname: "a", version: "1" };
const EXAMPLE = blockWith("docs/configuration.md", "backup-every: 1h").text;

describe("the configuration file of swarmd", () => {
  let dir: string;
  let configFile: string;
  before(() => {
    dir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-config-"));
    configFile = path.join(dir, "swarmd.yaml");
  });
  after(() => fs.rmSync(dir, { recursive: true }));

  /** The options for `flags` on a machine whose file has `content`. Starts nothing. */
  async function parse(content: string | Buffer, flags = ""): Promise<SwarmdOptions> {
    fs.writeFileSync(configFile, content);
    let parsed: SwarmdOptions | undefined;
    const machine = { configFile, stateDir: SYSTEM_STATE };
    const command = swarmdCommand({ ...DEFAULTS, machine }, async (options, isValidation) => {
      if (isValidation) await validate(options);
      parsed = options;
    });
    await command.exitOverride().parseAsync(flags.match(/\S+/g) ?? [], { from: "user" });
    assert.ok(parsed);
    return parsed;
  }

  it("gives every key the same effect as its flag", async () => {
    const lines =
      `state-dir ${SYSTEM_STATE}, host unix://${SYSTEM_SOCKET}, runtime docker, docker-host unix:///d,
      data-plane proxy, prefer-local-images, no-image-gc, image-gc-unused 1h, image-gc-disk 70, no-task-log-limit,
      hostname 007, label a=b, generic-resource gpu=2, device /dev/a, cdi-spec-dir /c, csi-plugin a=unix:///a,
      log-level warn, log-format json, metrics-addr :1, dashboard-addr :2, backup-dir /b, backup-every 1h, backup-keep 3,
      backup-passphrase-file /p, timeout-factor 2, tlsverify, tlscacert /a, tlscert /b, tlskey /c, access /d`.split(
        /,\s+/,
      );
    const pairs = lines.map((line) => line.split(" "));
    assert.deepEqual(
      swarmdCommand(DEFAULTS, validate).options.map((option) => option.name()),
      ["version", "config-file", "validate", ...pairs.map(([name]) => name)],
    );
    const text = pairs.map(([name, value = "true"]) => `${name}: ${value}`).join("\n");
    assert.deepEqual(await parse(text), await parse("", `--${lines.join(" --")}`));
  });

  it("reads the manual's example, also with a BOM, CRLF, CR or UTF-16", async () => {
    const flags = `--metrics-addr 127.0.0.1:9323 --backup-dir /backup --backup-every 1h --no-image-gc
      --label zone=a --label disk=ssd`;
    const windows = `\uFEFF${EXAMPLE.replaceAll("\n", "\r\n")}`;
    const utf16 = (): Buffer => Buffer.from(windows, "utf16le");
    for (const content of [
      EXAMPLE,
      windows,
      EXAMPLE.replaceAll("\n", "\r"),
      utf16(),
      utf16().swap16(),
    ])
      assert.deepEqual(await parse(content), await parse("", flags));
  });

  it("keeps the defaults for an empty file, empty lists and false", async () => {
    const defaults = { ...(await parse("", "--config-file /dev/null")), configFile };
    for (const text of ["", "# a\n", "---\n", "{}", "label: []\nhost: []", "no-image-gc: false"])
      assert.deepEqual(await parse(text), defaults);
  });

  const MISTAKES: readonly (readonly [string, RegExp])[] = [
    ["\nlog_level: warn\nx: 1", /yaml:2:1: .*Did you mean log-level\?\n.*yaml:3:1: x: unknown key/],
    ["image-gc: false", /Did you mean no-image-gc/],
    ["hostname: a\nhostname: b", /yaml:2:1: hostname: duplicate key, first set in line 1/],
    ["hostname: a\n---\nhostname: b", /yaml:3:1: hostname: duplicate/],
    ["runtime: podman", /yaml:1:10: runtime: invalid value "podman".*auto, docker, process/],
    ["label:\n- a=1\n- a=2", /yaml:3:3: .*same key/],
    ["label:\n- a=1\n  - b=2", /yaml:2:3: .*on one line/],
    ["label:\n  a: b", /yaml:2:3: label: expected <key=value>, or a list/],
    ["label:\n\t- a=b", /yaml:2:1: Tabs are not allowed/],
    ["hostname: [a, b]", /yaml:1:11: hostname: expected <name>$/],
    ["hostname:", /yaml:1:\d+: hostname: the value is missing/],
    ["hostname: null", /the value is missing/],
    ["no-image-gc: no", /use true or false/],
    ["backup-dir: ~/b", /use an absolute path/],
    ["host: tcp://127.0.0.1:70000", /yaml:1:7: host: invalid value/],
    ["validate: true", /only allowed on the command line/],
    ["log-level=warn", /yaml:1:1: expected lines of "name: value"/],
    ["a\0:\0", /yaml contains NUL/],
    ["state-dir: /data", /yaml:1:1: .*mount your disk/],
    ["\ntlskey: /k", /yaml:2:1: TLS needs --tlscacert and --tlscert/],
    ["tlscert: /c\ntlsverify: false", /yaml:2:1: TLS always verifies/],
    ["host: tcp://0.0.0.0:2376", /yaml:1:1: .*needs TLS/],
    ["dashboard-addr: :8377", /yaml:1:1: .*needs TLS/],
    ["metrics-addr: :93\ndashboard-addr: 127.0.0.1:93", /yaml:2:1: .*also that of --metrics-addr/],
    ["access: /dev/null/a", /yaml:1:1: .*cannot read the access file/],
    ["{tlscacert: /dev/null/a, tlscert: /b, tlskey: /c}", /yaml:1:2: .*cannot read \/dev\/null\/a/],
    ["backup-dir: /b\nbackup-passphrase-file: /dev/null", /yaml:2:1: .*is empty/],
  ];
  for (const [text, error] of MISTAKES)
    it(`rejects ${JSON.stringify(text)}`, () => assert.rejects(parse(text, "--validate"), error));

  it("is overridden by variables and flags, and reports each setting without effect", async () => {
    const text = "timeout-factor: 2\nlabel: a=1\nhostname: same\nbackup-keep: 3";
    const options = await withEnv({ SKEP_TIMEOUT_FACTOR: "3" }, () =>
      parse(text, "--label b=2 --hostname same"),
    );
    assert.deepEqual([options.timeoutFactor, options.labels], [3, { b: "2" }]);
    assert.deepEqual(options.unusedFlags, {
      "--timeout-factor": `${configFile}:1 is overridden by SKEP_TIMEOUT_FACTOR`,
      "--label": `${configFile}:2 is overridden by the command line`,
      "--backup-keep": "it applies only to the backups in a --backup-dir",
    });
  });

  it("adds hosts to the machine's socket, with and without the flags of the unit", async () => {
    const unit = fs.readFileSync(path.join(ROOT, "contrib/systemd/swarmd.service"), "utf8");
    for (const flags of [/^ExecStart=\S+(.*)/m.exec(unit)![1], ""]) {
      const { hosts, unusedFlags } = await parse("host: unix:///b", flags);
      assert.deepEqual([hosts, unusedFlags], [[`unix://${SYSTEM_SOCKET}`, "unix:///b"], {}]);
    }
  });

  it("is not read for another state directory", async () => {
    const { unusedFlags } = await parse("invalid", "--state-dir /own");
    assert.match(unusedFlags?.["--config-file"] ?? "", /swarmd\.yaml is not read/);
  });

  it("is replaced by --config-file, which must exist and may set the state directory and socket", async () => {
    const own = path.join(dir, "own.yaml");
    await assert.rejects(parse("", `--config-file ${own}`), /cannot read the configuration file/);
    fs.writeFileSync(own, "state-dir: /own\nhost: unix:///own/s");
    const { stateDir, hosts } = await parse("invalid", `--config-file ${own}`);
    assert.deepEqual([stateDir, hosts], ["/own", ["unix:///own/s"]]);
  });

  it("is checked by swarmd --validate, which creates no state", async () => {
    fs.writeFileSync(configFile, "backup-keep: 3");
    const state = path.join(dir, "state");
    const flags = `--validate --config-file ${configFile} --state-dir ${state} -H unix://${state}/s --runtime process`;
    const { code, out, err } = await run(process.execPath, [
      path.join(ROOT, "dist/node/main.js"),
      ...flags.split(" "),
    ]);
    assert.deepEqual(
      [code, out, fs.existsSync(state)],
      [0, `configuration OK: ${configFile}\n`, false],
    );
    assert.match(err, /^warning: --backup-keep: /);
  });
});
