import assert from "node:assert/strict";
import { make } from "../../../proto/codec.ts";
import { PortProtocol } from "../../../proto/generated.ts";
import {
  awaitListening,
  heldPorts,
  OTHER_PORTS_MAX_MS,
} from "../../../worker/network/await-listening.ts";
import { HOLD_MAX_MS } from "../../../worker/network/proxy/held-clients.ts";
import { SimClock } from "../../fakes/sim-clock.ts";
import { IngressMap } from "./ingress-map.ts";

/** How long the start of a task with these ports is delayed, if it listens on `at(ms)` after `ms`. */
async function delayOf(
  ports: readonly number[],
  at: (ms: number) => readonly number[] | null,
): Promise<number> {
  const clock = new SimClock();
  const began = clock.monotonic();
  const elapsed = (): number => clock.monotonic() - began;
  const probe = () => Promise.resolve(at(elapsed()));
  const delay = awaitListening(ports, probe, clock, new AbortController().signal).then(elapsed);
  await clock.advance(2 * HOLD_MAX_MS);
  return delay;
}

describe("the start of a task for which clients are held", () => {
  it("applies to the published TCP ports of a service that holds clients", () => {
    const ingress = new IngressMap();
    ingress.service("web", 8080);
    const web = ingress.services.get("web")!;
    const task = make("Task", { serviceId: "web" });
    assert.deepEqual(heldPorts(task, ingress.maps), []);
    const ports = [
      make("PortConfig", { targetPort: 80 }),
      make("PortConfig", { targetPort: 53, protocol: PortProtocol.UDP }),
    ];
    ingress.services.set("web", { ...web, ports, holdsClients: true });
    assert.deepEqual(heldPorts(task, ingress.maps), [80]);
  });

  it("waits until the task listens on all of those ports", async () => {
    const at = (ms: number) => [...(ms >= 20_000 ? [80] : []), ...(ms >= 21_000 ? [443] : [])];
    assert.equal(await delayOf([80, 443], at), 21_000);
  });

  it("does not wait long for a port that the program does not use", async () => {
    assert.equal(await delayOf([80, 443], () => [80]), OTHER_PORTS_MAX_MS);
  });

  it("waits no longer than the hold timeout", async () => {
    assert.equal(await delayOf([80], () => []), HOLD_MAX_MS);
  });

  it("ends with the task", async () => {
    assert.equal(await delayOf([80], (ms) => (ms < 500 ? [] : null)), 500);
  });

  it("is not delayed if no client can be held", async () => {
    assert.equal(await delayOf([], () => assert.fail("the task was probed")), 0);
  });
});
