import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "node:tls";
import { systemClock } from "../../lib/clock.ts";
import { splitHostPort } from "../../lib/host-port.ts";
import { silentLog } from "../../lib/log.ts";
import { systemRandom } from "../../lib/random.ts";
import { openRaftMember } from "../../node/raft-member.ts";
import { NodeTls, secureContextOf } from "../../proto/node-tls.ts";
import { createTestCa } from "../fakes/certificates.ts";
import { RecordingMachine } from "../fakes/recording-machine.ts";

describe("a node's member of the Raft group", () => {
  it("uses a certificate that was renewed while it was starting", async () => {
    const [oldCa, newCa] = [await createTestCa(), await createTestCa()];
    const renewed = await newCa.issue();
    /** Is renewed as soon as the member has read it. */
    class RenewedMeanwhile extends NodeTls {
      override get material() {
        const known = super.material;
        if (known !== renewed) this.update(renewed);
        return known;
      }
    }
    const tls = new RenewedMeanwhile(await oldCa.issue());
    const dir = await mkdtemp(join(tmpdir(), "skep-raft-member-"));
    const { signal } = new AbortController();
    const raft = await openRaftMember(
      {
        dir,
        timeoutFactor: 1,
        reserveFile: join(dir, "reserve"),
        nodeId: "node1",
        clusterId: oldCa.clusterId,
        listenHost: "127.0.0.1",
        advertiseHost: "127.0.0.1",
        port: 0,
        // No port comes after it, so the system chooses one.
        controlAddr: "127.0.0.1:65535",
        unlockKey: null,
        joinThrough: null,
      },
      { clock: systemClock, random: systemRandom, log: silentLog, tls },
      new RecordingMachine(),
      signal,
    );
    try {
      // The thread answers in order, so it has the certificate by then.
      await raft.latencies(signal);
      const peer = { ...secureContextOf(renewed), servername: "swarm-manager" };
      const socket = connect({ ...splitHostPort(raft.addr), ...peer, ALPNProtocols: ["h2"] });
      await once(socket, "secureConnect");
      assert.ok(socket.authorized);
      socket.destroy();
    } finally {
      await raft.stop();
      await rm(dir, { recursive: true });
    }
  });
});
