import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { until, useCluster, type SystemCluster } from "../system/cluster.ts";
import { run, type SwarmProcess } from "../system/swarm-process.ts";
import { OWN_ADDRESS } from "../fakes/loopback.ts";

/** Address of the machine that replaces the manager. */
const ELSEWHERE = "127.0.0.9";

interface Writing {
  /** Configs whose creation was acknowledged. */
  readonly names: string[];
  /** Rejects if one was refused. */
  readonly ended: Promise<void>;
  stop(): Promise<void>;
}

/** Creates one config after the other until it is stopped. */
function writing(manager: SwarmProcess): Writing {
  const names: string[] = [];
  let stopped = false;
  const ended = (async () => {
    while (!stopped) {
      const Name = randomUUID();
      await manager.post("/configs/create", { Name, Data: "eA==" });
      names.push(Name);
    }
  })();
  const stop = (): Promise<void> => {
    stopped = true;
    return ended;
  };
  return { names, ended, stop };
}

async function configNames(cluster: SystemCluster): Promise<ReadonlySet<string>> {
  const manager = await cluster.manager();
  const configs = await manager.get<{ Spec: { Name: string } }[]>("/configs");
  return new Set(configs.map(({ Spec }) => Spec.Name));
}

describe("a swarm restored from a backup on another machine", function () {
  const cluster = useCluster(1, 1);

  it("has every acknowledged write, and its worker's task keeps running", async () => {
    const [manager, worker] = [cluster.node("m1"), cluster.node("w1")];
    const env = ["AT={{.Node.Hostname}}"];
    await cluster.create("web", { script: "exec sleep 3600", mode: { Global: {} }, env });
    await cluster.running("web", 2);
    const [kept] = await cluster.processCount(1, "AT=w1");

    const file = path.join(cluster.root, "backup");
    const writes = writing(manager);
    const enough = async (): Promise<true | undefined> =>
      writes.names.length > 20 ? true : undefined;
    await Promise.race([until("configs are written", enough), writes.ended]);
    const acknowledged = [...writes.names];
    const made = await manager.swarm("backup", "state", "save", file);
    assert.equal(made.code, 0, made.err);
    assert.match(made.out, /^ services: 1$/m);
    await writes.stop();
    await manager.stop("SIGKILL");

    const backups = path.join(cluster.root, "backups");
    const flags = ["--runtime", "process", "--backup-dir", backups];
    const successor = cluster.place("r1", flags, { address: ELSEWHERE, prefix: [] });
    successor.start();
    await cluster.answering(successor);
    const at = ["--listen-addr", `${ELSEWHERE}:0`, "--advertise-addr", ELSEWHERE];
    const restored = await successor.swarm("backup", "state", "restore", file, ...at);
    assert.equal(restored.code, 0, restored.err);
    const names = await configNames(cluster);
    assert.deepEqual(
      acknowledged.filter((name) => !names.has(name)),
      [],
      "acknowledged, and lost",
    );

    const [, addr = ""] = /^ {4}swarm rejoin (\S+)$/m.exec(restored.out) ?? [];
    const rejoined = await worker.swarm("rejoin", addr);
    assert.equal(rejoined.code, 0, rejoined.err);
    await cluster.running("web", 2);
    await cluster.allReady(1);
    assert.deepEqual(cluster.processes("AT=w1"), [kept]);
    // The manager's own tasks have been restarted.
    await cluster.processCount(1, "AT=r1");

    const own = await until("it makes backups by itself", async () =>
      fs.readdirSync(backups).find((name) => name.endsWith(".backup")),
    );
    const verified = await successor.swarm("backup", "state", "verify", path.join(backups, own));
    assert.equal(verified.code, 0, verified.err);
    assert.match(verified.out, /^Taken from: r1 /m);

    await Promise.all([successor, worker].map((node) => node.stop("SIGTERM")));
    for (const node of [successor, worker]) node.start();
    await cluster.allReady(1);
    assert.deepEqual(cluster.processes("AT=w1"), [kept], "also after a restart");
    const again = await successor.swarm("backup", "state", "restore", file, ...at);
    assert.equal(again.code, 1);
    assert.match(again.err, /This node is already part of a swarm/);
  });
});

describe("a tar copy of a running manager's directory", function () {
  const cluster = useCluster(1, 0);

  it("opens with every write acknowledged before the copy, or says what to do", async () => {
    const manager = cluster.node("m1");
    const writes = writing(manager);
    const enough = async (): Promise<true | undefined> =>
      writes.names.length > 20 ? true : undefined;
    await Promise.race([until("configs are written", enough), writes.ended]);
    const acknowledged = [...writes.names];
    const copy = path.join(cluster.root, "copy");
    fs.mkdirSync(copy);
    const archive = path.join(cluster.root, "copy.tar");
    await run("tar", ["-C", manager.dir, "-cf", archive, "."]);
    const unpacked = await run("tar", ["-C", copy, "-xf", archive]);
    assert.equal(unpacked.code, 0, unpacked.err);
    await writes.stop();
    await manager.stop("SIGKILL");

    const place = { address: OWN_ADDRESS, prefix: [], stateDir: copy };
    const opened = cluster.place("opened", undefined, place);
    opened.start();
    const isDamaged = (): boolean =>
      /is damaged: .* restore a backup, or keep what is readable/.test(opened.log());
    const names = await until("it leads, or has said why not", async () =>
      isDamaged() ? acknowledged : [...(await configNames(cluster))],
    );
    const lost = acknowledged.filter((name) => !names.includes(name));
    assert.deepEqual(lost, [], "acknowledged, and lost");
  });
});
