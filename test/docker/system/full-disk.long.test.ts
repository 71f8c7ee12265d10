import assert from "node:assert/strict";
import { rmdirSync, statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { OWN_ADDRESS } from "../../fakes/loopback.ts";
import { LabDisk } from "../../lab/disk.ts";
import { skipWhere } from "../../skip-where.ts";
import { SystemCluster, until } from "../../system/cluster.ts";
import type { SwarmProcess } from "../../system/swarm-process.ts";
import { IMAGE, missingForEngines, useEngine } from "../engine.ts";

/** Fills the disk, and then consumes freed space about as fast as a very busy log. */
const FILLER =
  "exec 2>/dev/null >/big; cat /dev/zero; while true; do head -c 500000 /dev/zero; sleep 0.02; done";

for (const count of [1, 3])
  describe(`${count} managers on a disk that a task keeps full`, function () {
    this.timeout(180_000);
    const disk = new LabDisk(join(tmpdir(), `skep-full-${process.pid}-${count}`));
    const cluster = new SystemCluster();
    const managers: SwarmProcess[] = [];
    const freeBytes = (): number => statfsSync(disk.path).bavail * statfsSync(disk.path).bsize;
    let isMounted = false;

    before(function () {
      skipWhere(this, missingForEngines());
      disk.install(256 + 64 * count);
      isMounted = true;
    });
    after(() => cluster.remove());
    const engine = useEngine({ flags: [`--data-root=${disk.path}/docker`] });
    after(() => {
      if (!isMounted) return;
      disk.scrap();
      rmdirSync(disk.path);
    });
    before(async () => {
      for (let i = 1; i <= count; i++) {
        const flags =
          i === 1
            ? ["--runtime", "docker", "--docker-host", engine().host, "--prefer-local-images"]
            : undefined;
        const node = cluster.place(`m${i}`, flags, {
          address: OWN_ADDRESS,
          prefix: [],
          stateDir: join(disk.path, `m${i}`),
        });
        managers.push(node);
        node.start();
        await cluster.answering(node);
        await (i === 1 ? cluster.init(node) : cluster.join(node, "Manager"));
      }
      await cluster.allReady();
    });
    afterEach(function () {
      if (this.currentTest?.state === "failed") process.stderr.write(cluster.logs());
    });

    const swarm = async (...args: readonly string[]) => (await cluster.manager()).swarm(...args);
    const succeeds = (...args: readonly string[]) =>
      until(args.join(" "), async () => {
        const { code, err } = await swarm(...args);
        assert.equal(code, 0, err);
        return true;
      });

    async function fill(name: string): Promise<void> {
      await succeeds(
        "service",
        "create",
        "-d",
        "--no-resolve-image",
        "--stop-grace-period=1s",
        "--name",
        name,
        IMAGE,
        "sh",
        "-c",
        FILLER,
      );
      await until("no byte is free", async () => freeBytes() === 0);
      await until("a refusal names the way out", async () => {
        const { err } = await swarm("service", "update", "-d", "--label-add", "a=b", name);
        return err.includes("swarm service rm SERVICE");
      });
    }

    async function roomReturns(): Promise<void> {
      await until(
        "the container is gone",
        async () => (await engine().docker.listContainers({ all: true })).length === 0,
      );
      await until("there is room", async () => freeBytes() > 100 << 20);
      await succeeds("update", "--task-history-limit", "4");
    }

    it("scale its service to 0", async () => {
      await fill("first");
      await succeeds("service", "scale", "-d", "first=0");
      await roomReturns();
    });

    for (const signal of ["SIGTERM", "SIGKILL"] as const)
      it(`remove its service after ${signal} and a restart`, async () => {
        await fill(signal);
        for (const node of managers) await node.stop(signal);
        for (const node of managers) node.start();
        await cluster.allReady();
        await succeeds("service", "rm", signal);
        await roomReturns();
        assert.deepEqual(
          managers.filter(({ running }) => !running),
          [],
        );
      });
  });
