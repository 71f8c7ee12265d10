import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { SwarmVolumes } from "../../../contract/api/data-types.ts";
import type { Manager } from "../../../contract/api/skep-types.ts";
import { until, useCluster } from "../../system/cluster.ts";
import { useEngine } from "../engine.ts";

const VOLUMES = 10_000;
const CREATED_AT_ONCE = 50;
/** Until all have records. That takes under half a minute alone, but over a minute beside other release tests. */
const RECORDS_MS = 300_000;
/** Longer than the maximum interval between a node's volume scans. */
const IDLE_MS = 130_000;

describe(`${VOLUMES} volumes of a real engine`, function () {
  this.timeout(900_000);
  // The nodes must stop first: they write an ID into each volume, also while the engine's directory is being removed.
  const cluster = useCluster(0, 0);
  const engine = useEngine();

  it("get records, and cause no Raft write while nothing changes", async () => {
    for (let done = 0; done < VOLUMES; done += CREATED_AT_ONCE)
      await Promise.all(
        Array.from({ length: CREATED_AT_ONCE }, (_, at) =>
          engine().docker.createVolume({ Name: `data-${done + at}` }),
        ),
      );
    const manager = await cluster.add("m1");
    await cluster.init(manager);
    const flags = ["--runtime", "docker", "--docker-host", engine().host];
    await cluster.join(await cluster.add("w1", flags), "Worker");
    const haveRecords = async () => {
      const { Volumes } = await manager.get<SwarmVolumes>("/skep/v1/volumes?recorded=1");
      return Volumes.length === VOLUMES || undefined;
    };
    await until("all have records", haveRecords, RECORDS_MS);
    const commit = async (): Promise<number> => {
      const [only] = await manager.get<Manager[]>("/skep/v1/managers");
      return only?.Report?.Commit ?? 0;
    };
    await sleep(5_000);
    const before = await commit();
    assert.ok(before > 0);
    await sleep(IDLE_MS);
    const { code, out } = await manager.swarm("volume", "ls", "--quiet", "--no-size");
    assert.deepEqual([code, out.trim().split("\n").length, await commit()], [0, VOLUMES, before]);
  });
});
