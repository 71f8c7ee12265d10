import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { bootstrapCluster } from "../../ca/bootstrap.ts";
import { certifySelf } from "../../ca/certify-self.ts";
import { verifyChain } from "../../ca/chain.ts";
import { parseIdentity } from "../../ca/identity.ts";
import { createRoot, parseRoots } from "../../ca/root.ts";
import { beginRotation, finishRotation } from "../../ca/rotation.ts";
import { systemClock } from "../../lib/clock.ts";
import { systemRandom } from "../../lib/random.ts";
import { Store } from "../../manager/store/store.ts";
import { Tables } from "../../manager/store/tables.ts";
import { writeRestored } from "../../node/restore.ts";
import { make } from "../../proto/codec.ts";
import { NodeRole } from "../../proto/generated.ts";
import { replayRaft } from "../../raft/shell/offline/replay.ts";
import { aNode } from "../fakes/objects.ts";

const MODULES = { clock: systemClock, random: systemRandom };
const ORIGIN = {
  clusterId: "c1",
  takenAtMs: 1,
  nodeId: "m1",
  hostname: "one",
  managers: [],
  index: 42,
  isCurrent: true,
};

describe("a backup made during a root rotation", () => {
  let dir: string;
  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-restore-"));
  });
  afterEach(() => rm(dir, { recursive: true }));

  it("restores a manager that accepts nodes from before and after the rotation", async () => {
    const options = { nodeId: "m1", clusterId: "c1", expiryMs: 3_600_000 };
    const { rootCa } = await bootstrapCluster(options, MODULES);
    const rotating = await beginRotation(rootCa, await createRoot(MODULES), MODULES);
    const cluster = make("Cluster", { id: "c1", rootCa: rotating });
    const tables = new Tables();
    tables.load("cluster", cluster);
    tables.load("node", aNode("m1", { role: NodeRole.WORKER }));

    const directory = join(dir, "raft");
    const { material } = await writeRestored({ origin: ORIGIN, tables }, directory, MODULES);
    const { nodeId, role, clusterId } = parseIdentity(material.certificate);
    assert.deepEqual([nodeId, role, clusterId], ["m1", "manager", "c1"]);
    const worker = aNode("w1", { role: NodeRole.WORKER });
    for (const ca of [rootCa, finishRotation(rotating, MODULES)]) {
      const own = await certifySelf({ ...cluster, rootCa: ca }, worker, MODULES);
      verifyChain(own.certificate, parseRoots(material.roots));
      verifyChain(material.certificate, parseRoots(own.roots));
    }

    const store = new Store(MODULES);
    await replayRaft(directory, null, store);
    const { certificate } = store.view.node.get("m1") ?? {};
    assert.equal(certificate?.certificate, material.certificate, "it is on record");
  });
});
