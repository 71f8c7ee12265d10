import assert from "node:assert/strict";
import { isSwarmError, SwarmError } from "../../../../lib/errors.ts";
import { Scope } from "../../../../lib/scope.ts";
import { SeededRandom } from "../../../../lib/random.ts";
import {
  NetworkMaps,
  SETTLE_MAX_MS,
} from "../../../../manager/dispatcher/networks/network-maps.ts";
import { CHANGES_PER_UPDATE_MAX } from "../../../../manager/dispatcher/networks/overlay-map-log.ts";
import { Sessions, type Session } from "../../../../manager/dispatcher/sessions.ts";
import { Store } from "../../../../manager/store/store.ts";
import type { Call } from "../../../../proto/call.ts";
import {
  NodeState,
  type FollowNetworksRequest,
  type NetworkMapMessage,
  type SettleResponse,
} from "../../../../proto/generated.ts";
import { MapParts } from "../../../../worker/network/follow-maps.ts";
import { Overlays } from "../../../../worker/network/overlays.ts";
import { LocalRaft } from "../../../fakes/local-raft.ts";
import { anOverlay, anOverlayNode, anOverlayTask, on } from "../../../fakes/overlays.ts";
import { settle, SimClock } from "../../../fakes/sim-clock.ts";

const GONE = new SwarmError("aborted", "the connection broke");

const callFrom = (nodeId: string, signal = new AbortController().signal): Call => ({
  signal,
  caller: { nodeId, role: "worker", clusterId: "c", addr: "192.0.2.1" },
});

/** A node that follows its maps. It acknowledges them only while it is told to. */
class Agent {
  readonly overlays = new Overlays();
  readonly parts: NetworkMapMessage[] = [];
  isSlow = false;
  #acknowledge: ((number: number) => void) | undefined;
  #due = 0;

  async run(maps: NetworkMaps, { id: sessionId, nodeId }: Session): Promise<void> {
    const next = (): Promise<number> => new Promise((resolve) => (this.#acknowledge = resolve));
    async function* requests(): AsyncIterable<FollowNetworksRequest> {
      for (let acknowledged = 0; ; acknowledged = await next()) yield { sessionId, acknowledged };
    }
    const parts = new MapParts();
    for await (const part of maps.follow(requests(), callFrom(nodeId))) {
      this.parts.push(part);
      const message = parts.add(part);
      if (!message) continue;
      this.overlays.apply(message);
      this.#due = message.number;
      await settle();
      if (!this.isSlow) this.catchUp();
    }
  }

  catchUp(): void {
    this.isSlow = false;
    this.#acknowledge?.(this.#due);
  }
}

/** The network maps of one leader, in virtual time. */
class Stage {
  readonly clock = new SimClock();
  readonly store = new Store({ clock: this.clock, random: new SeededRandom("store") });
  readonly random = new SeededRandom("maps");
  sessions = this.#newSessions();
  maps = new NetworkMaps(this);
  #scope = new Scope(new AbortController().signal);

  static async open(nodeIds: readonly string[], tasks = 1): Promise<Stage> {
    const stage = new Stage();
    stage.store.attach(new LocalRaft(stage.store));
    await stage.store.update((tx) => {
      tx.create("network", anOverlay("front", 1));
      for (const [i, id] of nodeIds.entries())
        tx.create("node", anOverlayNode(id, [on("front", `10.1.2.${i}`)]));
      for (let i = 0; i < tasks; i++) {
        const networks = [on("front", `10.1.${100 + (i >> 8)}.${i & 255}`)];
        tx.create("task", anOverlayTask(`t${i}`, "n1", networks));
      }
    });
    stage.lead();
    return stage;
  }

  lead(): void {
    this.#scope = new Scope(new AbortController().signal);
    this.#scope.run((signal) => this.maps.run(signal));
  }

  /** A new leader, to which no node is connected yet. */
  async changeLeader(): Promise<void> {
    await this.close();
    this.sessions = this.#newSessions();
    this.maps = new NetworkMaps(this);
    this.lead();
  }

  connect(nodeId: string, agent = new Agent()): Agent {
    const session = this.sessions.open(nodeId);
    // Ending a session ends its streams.
    agent.run(this.maps, session).catch((error: unknown) => {
      if (!isSwarmError(error)) throw error;
    });
    return agent;
  }

  /** Calls `settle` as the node of `t0`. `answer` is set when the call returns. */
  settle(sessionId: string): { answer?: SettleResponse } {
    const asked: { answer?: SettleResponse } = {};
    const request = { sessionId, taskId: "t0", version: this.store.version };
    void this.maps.settle(request, callFrom("n1")).then((answer) => (asked.answer = answer));
    return asked;
  }

  async close(): Promise<void> {
    this.sessions.endAll(GONE);
    await this.#scope.close();
  }

  #newSessions(): Sessions {
    return new Sessions(
      { onExpired: () => {} },
      { clock: this.clock, random: new SeededRandom("s") },
    );
  }
}

describe("network maps of a leader", () => {
  it("report a task as known once every node has acknowledged it", async () => {
    const stage = await Stage.open(["n1", "n2"]);
    const asker = stage.sessions.open("n1");
    void new Agent().run(stage.maps, asker).catch(() => {});
    const n2 = stage.connect("n2");
    n2.isSlow = true;
    const asked = stage.settle(asker.id);
    await stage.clock.advance(100);
    assert.equal(asked.answer, undefined);
    n2.catchUp();
    await stage.clock.advance(10);
    assert.deepEqual(asked.answer, { behind: [] });
    await stage.close();
  });

  it("wait for a slow node once, and name it until it has caught up", async () => {
    const stage = await Stage.open(["n1", "n2"]);
    const asker = stage.sessions.open("n1");
    void new Agent().run(stage.maps, asker).catch(() => {});
    const n2 = stage.connect("n2");
    n2.isSlow = true;
    const first = stage.settle(asker.id);
    await stage.clock.advance(SETTLE_MAX_MS - 1);
    assert.equal(first.answer, undefined);
    await stage.clock.advance(1);
    assert.deepEqual(first.answer, { behind: ["n2"] });
    const second = stage.settle(asker.id);
    await stage.clock.advance(0);
    assert.deepEqual(second.answer, { behind: ["n2"] });
    n2.catchUp();
    await stage.clock.advance(0);
    const third = stage.settle(asker.id);
    await stage.clock.advance(0);
    assert.deepEqual(third.answer, { behind: [] });
    await stage.close();
  });

  it("do not wait for a node that is lost", async () => {
    const stage = await Stage.open(["n1", "n2"]);
    const asker = stage.sessions.open("n1");
    void new Agent().run(stage.maps, asker).catch(() => {});
    const n2 = stage.connect("n2");
    n2.isSlow = true;
    const asked = stage.settle(asker.id);
    await stage.clock.advance(100);
    assert.equal(asked.answer, undefined);
    stage.sessions.end("n2", GONE);
    await stage.clock.advance(0);
    assert.deepEqual(asked.answer, { behind: [] });
    await stage.close();
  });

  it("keep reaching a connected node that was not ready for a moment", async () => {
    const stage = await Stage.open(["n1", "n2"]);
    const n2 = stage.connect("n2");
    await stage.clock.advance(100);
    for (const state of [NodeState.UNKNOWN, NodeState.READY]) {
      await stage.store.update((tx) => {
        const node = tx.view.node.get("n2")!;
        tx.update("node", { ...node, status: { ...node.status!, state } });
      });
      await stage.clock.advance(100);
    }
    await stage.store.update((tx) => {
      tx.create("task", anOverlayTask("new", "n1", [on("front", "10.1.3.1")]));
    });
    await stage.clock.advance(100);
    assert.ok(n2.overlays.maps.get("front")?.tasks.has("new"));
    await stage.close();
  });

  it("wait for nodes that have not connected to a new leader yet", async () => {
    const stage = await Stage.open(["n1", "n2"]);
    await stage.changeLeader();
    const asker = stage.sessions.open("n1");
    void new Agent().run(stage.maps, asker).catch(() => {});
    const asked = stage.settle(asker.id);
    await stage.clock.advance(100);
    assert.equal(asked.answer, undefined);
    stage.connect("n2");
    await stage.clock.advance(10);
    assert.deepEqual(asked.answer, { behind: [] });
    await stage.close();
  });

  it("are split into parts that apply together when they are large", async () => {
    const tasks = 2 * CHANGES_PER_UPDATE_MAX;
    const stage = await Stage.open(["n1"], tasks);
    const n1 = stage.connect("n1");
    while (n1.overlays.maps.size === 0) await settle();
    assert.equal(n1.overlays.maps.get("front")?.tasks.size, tasks);
    assert.deepEqual(
      n1.parts.map(({ more }) => more),
      [true, true, true, false],
    );
    await stage.close();
  });

  it("reject requests for another node's task or session", async () => {
    const stage = await Stage.open(["n1", "n2"]);
    const { id: sessionId } = stage.sessions.open("n2");
    const request = { sessionId, taskId: "t0", version: 0 };
    await assert.rejects(stage.maps.settle(request, callFrom("n2")), (e) =>
      isSwarmError(e, "denied"),
    );
    await assert.rejects(stage.maps.settle(request, callFrom("n1")), (e) =>
      isSwarmError(e, "not-found"),
    );
    const foreign = new Agent().run(stage.maps, {
      ...stage.sessions.require("n2", sessionId),
      nodeId: "n1",
    });
    await assert.rejects(foreign, (e) => isSwarmError(e, "not-found"));
    await stage.close();
  });
});
