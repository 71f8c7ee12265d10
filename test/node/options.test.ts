import assert from "node:assert/strict";
import { make } from "../../proto/codec.ts";
import { swarmdCommand, type SwarmdOptions } from "../../node/options.ts";
import { withEnv } from "../with-env.ts";

const DEFAULTS = { stateDir: "/state", socket: "/s.sock", hostname: "a", version: "1" };

async function parse(...args: readonly string[]): Promise<SwarmdOptions> {
  let parsed: SwarmdOptions | undefined;
  const command = swarmdCommand(DEFAULTS, async (options) => {
    parsed = options;
  });
  command.exitOverride().configureOutput({ writeErr: () => {} });
  await command.parseAsync([...args], { from: "user" });
  assert.ok(parsed);
  return parsed;
}

describe("the command line of swarmd", () => {
  it("reads the timeout factor from the flag, or else from the environment", async () => {
    const factor = (variable: string, ...args: string[]): Promise<number> =>
      withEnv({ SKEP_TIMEOUT_FACTOR: variable }, async () => (await parse(...args)).timeoutFactor);
    assert.equal((await parse()).timeoutFactor, 1);
    assert.equal(await factor("4"), 4);
    assert.equal(await factor("4", "--timeout-factor", "10"), 10);
    for (const value of ["0", "11", "1.5", "-1", "2s", ""]) {
      await assert.rejects(factor(value), /SKEP_TIMEOUT_FACTOR.*a whole number from 1 to 10/);
      await assert.rejects(factor("4", "--timeout-factor", value), /a whole number from 1 to 10/);
    }
  });

  it("parses the options for images and task logs", async () => {
    const given = await parse(
      "--prefer-local-images",
      "--image-gc-unused",
      "1h",
      "--image-gc-disk",
      "70",
    );
    assert.deepEqual(given.images, {
      preferLocal: true,
      collect: { unusedMs: 3_600_000, diskPercent: 70 },
    });
    const { images, limitTaskLogs } = await parse("--no-image-gc", "--no-task-log-limit");
    assert.deepEqual([images.collect, limitTaskLogs, given.limitTaskLogs], [null, false, true]);
    await assert.rejects(parse("--tlsverify"), /TLS needs --tlscacert/);
  });

  it("names the flags that have no effect", async () => {
    const unused = async (line: string) =>
      Object.keys((await parse(...line.split(" "))).unusedFlags ?? {});
    assert.deepEqual(await unused("--backup-keep 3 --access a"), ["--backup-keep", "--access"]);
    assert.deepEqual(await unused("--backup-keep 3 --access a --backup-dir b -H tcp://a:1"), []);
    assert.deepEqual(await unused("--no-image-gc --image-gc-disk 70"), ["--image-gc-disk"]);
    assert.deepEqual(await unused("--runtime process --prefer-local-images"), [
      "--prefer-local-images",
    ]);
  });

  it("rejects daemon flags before a subcommand", async () => {
    const command = swarmdCommand(DEFAULTS, () => Promise.resolve());
    command.command("tool").action(() => {});
    const run = command.parseAsync(["--state-dir", "/other", "tool"], { from: "user" });
    await assert.rejects(run, /--state-dir before "tool" has no effect/);
  });

  it("parses CSI plugins as driver name and socket", async () => {
    const { csiPlugins } = await parse(
      "--csi-plugin",
      "disks=unix:///run/disks/csi.sock",
      "--csi-plugin",
      "store/files:latest=unix:///f=1.sock",
    );
    assert.deepEqual(csiPlugins, [
      { name: "disks", endpoint: "unix:///run/disks/csi.sock" },
      { name: "store/files:latest", endpoint: "unix:///f=1.sock" },
    ]);
    assert.deepEqual((await parse()).csiPlugins, []);
  });

  for (const value of ["disks", "disks=/run/csi.sock", "=unix:///s", "disks=tcp://1.2.3.4:5"])
    it(`refuses ${value} for a CSI plugin`, async () => {
      await assert.rejects(parse("--csi-plugin", value), /use NAME=unix:/);
    });

  it("refuses two CSI plugins of one name", async () => {
    const twice = ["--csi-plugin", "a=unix:///x", "--csi-plugin", "a=unix:///y"];
    await assert.rejects(parse(...twice), /there is a plugin a already/);
  });

  it("accepts a URL for --docker-host, and rejects a plain path", async () => {
    assert.equal((await parse()).dockerHost, "unix:///var/run/docker.sock");
    const own = await parse("--docker-host", "unix:///run/user/1000/docker.sock");
    assert.equal(own.dockerHost, "unix:///run/user/1000/docker.sock");
    for (const url of ["tcp://host", "tcp://host:2375/", "http://host:2375"])
      assert.equal((await parse("--docker-host", url)).dockerHost, url);
    await assert.rejects(parse("--docker-host", "/var/run/docker.sock"), /use unix:/);
  });

  it("uses the standard CDI directories unless --cdi-spec-dir is given", async () => {
    assert.deepEqual((await parse()).cdiDirs, ["/etc/cdi", "/var/run/cdi"]);
    assert.deepEqual((await parse("--cdi-spec-dir", "/a", "--cdi-spec-dir", "/b")).cdiDirs, [
      "/a",
      "/b",
    ]);
  });

  it("parses generic resources as names, or as one count for each kind", async () => {
    const flags = ["gpu=GPU-1", "gpu=GPU-2", "ssd=3"].flatMap((it) => ["--generic-resource", it]);
    assert.deepEqual((await parse(...flags)).genericResources, [
      make("GenericResource", { resource: "named", named: { kind: "gpu", value: "GPU-1" } }),
      make("GenericResource", { resource: "named", named: { kind: "gpu", value: "GPU-2" } }),
      make("GenericResource", { resource: "discrete", discrete: { kind: "ssd", value: 3 } }),
    ]);
    const mixed = ["--generic-resource", "ssd=3", "--generic-resource", "ssd=x"];
    await assert.rejects(parse(...mixed), /either names or one count/);
    await assert.rejects(parse("--generic-resource", "ssd"), /kind=name or kind=count/);
  });

  it("parses the directory, interval and retention of scheduled backups", async () => {
    assert.equal((await parse()).backups, undefined);
    const dir = ["--backup-dir", "/b"];
    const usual = { dir: "/b", everyMs: 21_600_000, keep: 28, passphraseFile: undefined };
    assert.deepEqual((await parse(...dir)).backups, usual);
    const flags = ["--backup-every", "1h", "--backup-keep", "3", "--backup-passphrase-file", "/p"];
    const own = { dir: "/b", everyMs: 3_600_000, keep: 3, passphraseFile: "/p" };
    assert.deepEqual((await parse(...dir, ...flags)).backups, own);
    await assert.rejects(parse(...dir, "--backup-every", "10s"), /a duration of 1m or more/);
    await assert.rejects(parse(...dir, "--backup-keep", "0"), /a number of 1 or more/);
    await assert.rejects(parse("--backup-passphrase-file", "/p"), /needs a --backup-dir/);
  });
});
