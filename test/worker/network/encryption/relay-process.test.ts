import assert from "node:assert/strict";
import { silentLog } from "../../../../lib/log.ts";
import type { RelayPlace } from "../../../../worker/network/kernel/encryption/relay-entry.ts";
import {
  RelayProcess,
  type RelayTls,
} from "../../../../worker/network/kernel/encryption/relay-process.ts";
import { SimClock } from "../../../fakes/sim-clock.ts";

/** Starts `script` instead of the relay. */
function start(script: string, clock: SimClock): RelayProcess {
  const tls = { material: {}, onUpdate: () => () => {} } as unknown as RelayTls;
  const modules = { enter: ["/bin/sh", "-c", script], clock, log: silentLog, tls };
  return new RelayProcess({ port: 4790 } as RelayPlace, modules);
}

describe("the relay's process", () => {
  it("names its ports in the error if it exits during startup", async () => {
    const { ready } = start("exit 1", new SimClock());
    await assert.rejects(ready, /it ended with status 1\): it needs TCP port 4790/);
  });

  it("does not blame the ports for a slow startup", async () => {
    const clock = new SimClock();
    const { ready } = start("exec sleep 60", clock);
    await Promise.all([
      assert.rejects(ready, /has not started within 20 s: check the machine's load$/),
      clock.advance(20_000),
    ]);
  });
});
