import assert from "node:assert/strict";
import path from "node:path";
import { sleep, systemClock } from "../../lib/clock.ts";
import { TIMEOUT_FACTOR } from "../fakes/timeouts.ts";
import { until, useCluster } from "../system/cluster.ts";
import { buildRelease, type RELEASE_COMMITS } from "../system/releases.ts";
import { THIS_BUILD, type Build, type SwarmProcess } from "../system/swarm-process.ts";

interface Release {
  readonly version: keyof typeof RELEASE_COMMITS;
  readonly flags: readonly string[];
  /** Whether it has `--timeout-factor`, and so needs no edit of its source. @default false */
  readonly hasTimeoutFactor?: boolean;
}

/** The releases from which a cluster may be upgraded. */
const RELEASES: readonly Release[] = [
  { version: "0.1.0", flags: [] },
  { version: "0.2.0", flags: THIS_BUILD.flags },
  { version: "0.3.0", flags: THIS_BUILD.flags },
  { version: "0.4.0", flags: THIS_BUILD.flags, hasTimeoutFactor: true },
  { version: "0.5.0", flags: THIS_BUILD.flags, hasTimeoutFactor: true },
];

/** How often a cluster is upgraded and downgraded again. */
const UPGRADES = Number(process.env["SKEP_UPGRADES"] ?? 1);
const MANAGERS = ["m1", "m2", "m3"];
const REPLICAS = 6;
const ROUND_LIMIT_MS = 900_000;
/** Pause of each writer after a write. */
const WRITE_PAUSE_MS = 10;

/** Writes through one manager continuously, and records what was acknowledged. */
class Writer {
  readonly acknowledged: string[] = [];
  readonly #node: SwarmProcess;
  readonly #stop = new AbortController();
  readonly #ended: Promise<void>;

  constructor(node: SwarmProcess) {
    this.#node = node;
    this.#ended = this.#run();
  }

  async #run(): Promise<void> {
    for (let n = 0; !this.#stop.signal.aborted; n++) {
      const config = { Name: `${this.#node.name}-${n}`, Data: "aGk=" };
      try {
        const { ID } = await this.#node.post<{ ID: string }>("/configs/create", config);
        this.acknowledged.push(ID);
      } catch {
        // Not acknowledged: its manager is being replaced, or has lost the leader.
      }
      await sleep(systemClock, WRITE_PAUSE_MS, this.#stop.signal).catch(() => {});
    }
  }

  stop(): Promise<void> {
    this.#stop.abort();
    return this.#ended;
  }
}

for (const release of RELEASES)
  describe(`${UPGRADES} rolling upgrades from ${release.version} under load, and back`, function () {
    this.timeout(UPGRADES * ROUND_LIMIT_MS);
    const builds = useCluster(0, 0);
    let released: Build;

    before(function () {
      this.timeout(ROUND_LIMIT_MS);
      const dir = path.join(builds.root, release.version);
      buildRelease(release.version, dir, release.hasTimeoutFactor ? 1 : TIMEOUT_FACTOR);
      released = { swarmd: path.join(dir, "dist", "node", "main.js"), flags: release.flags };
    });

    for (let round = 1; round <= UPGRADES; round++)
      describe(`round ${round}`, () => {
        const cluster = useCluster(0, 0);
        let writers: readonly Writer[] = [];
        let programs: readonly number[] = [];

        async function warnings(node: SwarmProcess): Promise<string> {
          const { Swarm } = await node.get<{ Swarm: { Warnings?: string[] | null } }>("/info");
          return (Swarm.Warnings ?? []).join("\n");
        }

        /** Replaces the running version on `node` by `build`; returns for how long the node was away. */
        async function replace(node: SwarmProcess, build: Build): Promise<number> {
          const from = systemClock.monotonic();
          await node.stop("SIGTERM");
          node.build = build;
          node.start();
          await until(`${node.name} has registered`, async () => node.registered || undefined);
          const awayMs = systemClock.monotonic() - from;
          await cluster.allReady(MANAGERS.length);
          return awayMs;
        }

        /** Replaces the managers one by one, the leader last. */
        async function replaceAll(
          build: Build,
          between: (replaced: SwarmProcess) => Promise<void>,
        ): Promise<void> {
          const leader = await cluster.leader();
          let longestMs = 0;
          for (const node of cluster.nodes.filter((one) => one !== leader)) {
            longestMs = Math.max(longestMs, await replace(node, build));
            await between(node);
          }
          longestMs = Math.max(longestMs, await replace(leader, build));
          await cluster.running("web", REPLICAS);
          const before = programs;
          programs = await cluster.processCount(REPLICAS);
          assert.deepEqual(
            programs,
            before,
            `tasks were started again; a node was away for ${longestMs.toFixed()} ms`,
          );
        }

        before(async () => {
          for (const name of MANAGERS) {
            const node = cluster.place(name);
            node.build = released;
            node.start();
            await cluster.answering(node);
          }
          const [one, ...others] = cluster.nodes;
          await cluster.init(one!);
          for (const node of others) await cluster.join(node, "Manager");
          await cluster.allReady(MANAGERS.length);
          await cluster.create("web", { script: "exec sleep 100000", replicas: REPLICAS });
          await cluster.running("web", REPLICAS);
          programs = await cluster.processCount(REPLICAS);
          writers = cluster.nodes.map((node) => new Writer(node));
        });

        after(() => Promise.all(writers.map((writer) => writer.stop())));

        it("is upgraded without restarting a task, and says what it waits for", async () => {
          await replaceAll(THIS_BUILD, async (node) => {
            assert.match(await warnings(node), /new features wait/);
          });
          await until("nothing is waited for", async () => {
            for (const node of cluster.nodes) assert.equal(await warnings(node), "");
            return true;
          });
        });

        it("is downgraded without restarting a task", () =>
          replaceAll(released, () => Promise.resolve()));

        it("has lost no write", async () => {
          await Promise.all(writers.map((writer) => writer.stop()));
          const wanted = writers.flatMap(({ acknowledged }) => acknowledged);
          for (const { acknowledged } of writers) assert.notEqual(acknowledged.length, 0);
          for (const node of cluster.nodes) {
            const configs = await node.get<readonly { ID: string }[]>("/configs");
            const there = new Set(configs.map(({ ID }) => ID));
            const lost = wanted.filter((id) => !there.has(id));
            assert.deepEqual(lost, [], `writes that ${node.name} lacks`);
          }
        });
      });
  });

// test/docker/lab/upgrade.test.ts runs the later releases as they were shipped.
describe("release 0.1.0, unmodified", function () {
  this.timeout(ROUND_LIMIT_MS);
  const cluster = useCluster(0, 0);

  it("is upgraded without restarting a task", async () => {
    const dir = path.join(cluster.root, "release");
    buildRelease("0.1.0", dir);
    const node = cluster.place("m1");
    node.build = { swarmd: path.join(dir, "dist", "node", "main.js"), flags: [] };
    node.start();
    await cluster.answering(node);
    await cluster.init(node);
    await cluster.create("web", { script: "exec sleep 100000", replicas: REPLICAS });
    await cluster.running("web", REPLICAS);
    const programs = await cluster.processCount(REPLICAS);
    await node.stop("SIGTERM");
    node.build = THIS_BUILD;
    node.start();
    await until("it has registered", async () => node.registered || undefined);
    await cluster.running("web", REPLICAS);
    assert.deepEqual(await cluster.processCount(REPLICAS), programs);
  });
});
