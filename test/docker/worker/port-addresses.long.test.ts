import assert from "node:assert/strict";
import type { NetworkInterfaceInfo } from "node:os";
import { systemClock } from "../../../lib/clock.ts";
import { make } from "../../../proto/codec.ts";
import { PublishMode } from "../../../proto/generated.ts";
import { containerTask, noFiles } from "../../worker/runtime/tasks.ts";
import { IMAGE, useEngine } from "../engine.ts";
import { IMAGES, openEngineRuntime } from "../engine-runtime.ts";
import { assertMentions } from "../../assert-error.ts";

const { signal } = new AbortController();

describe("a container with a port in host mode on an interface", function () {
  this.timeout(60_000);
  const engine = useEngine();

  it("binds the interface's addresses, and stops when they change", async () => {
    let addresses = ["127.0.0.2", "::1"];
    const interfaces = () => ({
      eth1: addresses.map((address) => ({ address }) as NetworkInterfaceInfo),
    });
    const { host, dir } = engine();
    const runtime = await openEngineRuntime(host, dir, IMAGES, null, { interfaces });
    const port = make("PortConfig", {
      targetPort: 80,
      publishedPort: 18080,
      publishMode: PublishMode.HOST,
      hostAddresses: ["eth1"],
    });
    const spec = { image: IMAGE, command: ["sleep", "300"], stopGracePeriodNs: { value: 0 } };
    const task = containerTask("t1", spec, { endpoint: make("Endpoint", { ports: [port] }) });
    const controller = runtime.controller(task, noFiles);
    try {
      await controller.prepare(signal);
      await controller.start(signal);
      const { ports } = (await controller.facts(signal)) ?? {};
      assert.deepEqual(ports, [{ ...port, hostAddresses: addresses }]);
      const ended = controller.wait(signal);
      systemClock.after(1_000, () => (addresses = ["127.0.0.3"]));
      assertMentions((await ended).error, "80/tcp", "127.0.0.3");
    } finally {
      await controller.remove(signal);
      await runtime.close();
    }
  });
});
