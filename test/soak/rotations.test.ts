import assert from "node:assert/strict";
import { join } from "node:path";
import { systemRandom } from "../../lib/random.ts";
import { parseUnlockKey } from "../../contract/unlock-key.ts";
import { openKeyring } from "../../raft/shell/keys/keyring.ts";
import { isLocked } from "../raft/shell/keys/is-locked.ts";
import { until, useCluster } from "../system/cluster.ts";
import type { SwarmProcess } from "../system/swarm-process.ts";

describe("key rotation while a manager is down", function () {
  const cluster = useCluster(3, 0);

  const key = async (): Promise<string> =>
    (await cluster.node("m1").get<{ UnlockKey: string }>("/swarm/unlockkey")).UnlockKey;
  const command = async (...args: readonly string[]): Promise<string> => {
    const run = await cluster.node("m1").swarm(...args);
    assert.equal(run.code, 0, run.err);
    return run.out + run.err;
  };
  const isStateLocked = ({ dir }: SwarmProcess): boolean => isLocked(join(dir, "raft"));
  const startAgain = async (node: SwarmProcess): Promise<string> => {
    node.start();
    return until("it has looked at its state", async () => {
      const { Swarm } = await node.get<{ Swarm: { LocalNodeState: string } }>("/info");
      return Swarm.LocalNodeState === "pending" ? undefined : Swarm.LocalNodeState;
    });
  };
  const unlock = (node: SwarmProcess, UnlockKey: string): Promise<unknown> =>
    node.post("/swarm/unlock", { UnlockKey });

  before(async () => {
    await command("update", "--autolock=true");
    await until("all are locked", async () => cluster.nodes.every(isStateLocked) || undefined);
  });

  it("unlocks once more with the previous key, and then with the new one", async () => {
    const away = cluster.node("m3");
    await away.stop("SIGTERM");
    const old = await key();
    const said = await until("the leader misses it", async () => {
      const text = await command("unlock-key", "--rotate");
      return text.includes("away: m3") ? text : undefined;
    });
    assert.match(said, /These managers are away: m3\./);
    const rotated = await key();
    assert.equal(await startAgain(away), "locked");
    await assert.rejects(unlock(away, rotated), /invalid key provided/);
    await unlock(away, old);
    await cluster.allReady(3);
    const state = join(away.dir, "raft");
    await until("it has taken up the new key", async () =>
      openKeyring(state, parseUnlockKey(rotated) ?? null, systemRandom),
    );
    await away.stop("SIGTERM");
    assert.equal(await startAgain(away), "locked");
    await assert.rejects(unlock(away, old), /invalid key provided/);
    await unlock(away, rotated);
    await cluster.allReady(3);
  });

  it("catches up when autolock was disabled and enabled again meanwhile", async () => {
    const away = cluster.node("m3");
    const old = await key();
    await away.stop("SIGTERM");
    await command("update", "--autolock=false");
    assert.equal(await startAgain(away), "locked");
    await unlock(away, old);
    await until("none is locked", async () => !cluster.nodes.some(isStateLocked) || undefined);
    await away.stop("SIGTERM");
    await command("update", "--autolock=true");
    assert.equal(await startAgain(away), "active");
    await until("all are locked", async () => cluster.nodes.every(isStateLocked) || undefined);
    await command("update", "--autolock=false");
    await until("none is locked", async () => !cluster.nodes.some(isStateLocked) || undefined);
  });

  for (const returns of [true, false])
    it(`completes the root rotation when the manager ${returns ? "is back" : "was removed for good"}`, async () => {
      const away = cluster.node("m3");
      await away.stop("SIGKILL");
      const rotation = cluster.node("m1").follow("ca", "--rotate");
      await until("the command names it", async () => {
        assert.match(rotation.text(), /2\/3 nodes\n.* away: m3\. Start them/);
        return true;
      });
      if (returns) await startAgain(away);
      else {
        await command("node", "demote", "m3");
        await command("node", "rm", "--force", "m3");
      }
      const count = returns ? "3/3" : "2/2";
      await until("it has ended", async () => {
        assert.match(rotation.text(), new RegExp(`${count} nodes\\n-----BEGIN CERTIFICATE-----`));
        return true;
      });
      await cluster.allReady(returns ? 3 : 2);
    });
});
