import assert from "node:assert/strict";
import type Docker from "dockerode";
import type { NetworkCreateOptions } from "dockerode";
import { systemClock } from "../../../../lib/clock.ts";
import { silentLog } from "../../../../lib/log.ts";
import { OverlayNetworks } from "../../../../worker/runtime/docker/overlay-networks.ts";
import type { TaskInterface } from "../../../../worker/runtime/runtime.ts";

type Network = NetworkCreateOptions & { readonly Id: string };

/** A fake engine that has only networks, to which no container is ever connected. */
class NetworksOfEngine {
  readonly networks = new Map<string, Network>();
  /** Called before a network is removed. */
  onRemoval: () => void = () => {};
  #made = 0;

  get names(): readonly string[] {
    return [...this.networks.values()].map(({ Name: name }) => name);
  }

  version(): Promise<object> {
    return Promise.resolve({ ApiVersion: "1.47" });
  }

  listNetworks(): Promise<readonly Network[]> {
    return Promise.resolve([...this.networks.values()]);
  }

  createNetwork(options: NetworkCreateOptions): Promise<void> {
    const id = `id${++this.#made}`;
    this.networks.set(id, { ...options, Id: id });
    return Promise.resolve();
  }

  listContainers(): Promise<readonly never[]> {
    return Promise.resolve([]);
  }

  /** Like an engine, accepts an id or else a name. */
  getNetwork(ref: string): { remove(): Promise<void> } {
    return {
      remove: () => {
        this.onRemoval();
        const found = [...this.networks.values()].find(({ Id, Name }) => [Id, Name].includes(ref));
        const gone = found !== undefined && this.networks.delete(found.Id);
        if (gone) return Promise.resolve();
        return Promise.reject(Object.assign(new Error("no such network"), { statusCode: 404 }));
      },
    };
  }
}

const BACKEND: TaskInterface = {
  networkId: "n1",
  networkName: "backend",
  fabric: "",
  vni: 4_097,
  subnet: "10.0.1.0/24",
  otherSubnets: [],
  address: "10.0.1.5",
  gateway: "10.0.1.2",
  mtu: 1_450,
  isInternal: false,
};

describe("the engine networks for overlays", () => {
  const { signal } = new AbortController();
  let engine: NetworksOfEngine;
  let overlays: OverlayNetworks;

  beforeEach(() => {
    engine = new NetworksOfEngine();
    const docker = engine as unknown as Docker;
    overlays = new OverlayNetworks({ docker, clock: systemClock, log: silentLog }, signal);
  });

  it("exist while tasks use them", async () => {
    await overlays.hold("t1", [BACKEND], signal);
    await overlays.hold("t2", [BACKEND], signal);
    await overlays.release("t1", signal);
    assert.deepEqual(engine.names, ["backend"]);
    await overlays.release("t2", signal);
    assert.deepEqual(engine.names, []);
  });

  it("are created once per subnet, even for concurrent tasks", async () => {
    const added = { ...BACKEND, networkName: "backend.2", subnet: "10.0.2.0/24" };
    await Promise.all([
      overlays.hold("t1", [BACKEND], signal),
      overlays.hold("t2", [added], signal),
    ]);
    assert.deepEqual(engine.names, ["backend", "backend.2"]);
  });

  it("never include the user's own networks, which are kept", async () => {
    await engine.createNetwork({ Name: "backend" });
    await assert.rejects(overlays.hold("t1", [BACKEND], signal), /another network with that name/);
    await overlays.release("t1", signal);
    assert.deepEqual(engine.names, ["backend"]);
  });

  it("are also removed after a task that arrived during the previous removal", async () => {
    await overlays.hold("t1", [BACKEND], signal);
    let held: Promise<unknown> = Promise.resolve();
    engine.onRemoval = () => {
      engine.onRemoval = () => {};
      held = overlays.hold("t2", [BACKEND], signal);
    };
    await overlays.release("t1", signal);
    await held;
    assert.deepEqual(engine.names, ["backend"]);
    await overlays.release("t2", signal);
    assert.deepEqual(engine.names, []);
  });
});
