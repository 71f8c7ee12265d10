import assert from "node:assert/strict";
import type { NodeCondition } from "../../contract/api/types.ts";
import { filters, type NodeJson, type ServiceJson, type TaskJson } from "../../tools/demo/api.ts";
import { messageOf } from "../../lib/errors.ts";
import { hostPortText } from "../../lib/host-port.ts";
import type { TestNode } from "./test-node.ts";
import { until } from "./until.ts";

/** Timeout of a call that is not repeated: by then a new manager takes part in Raft. */
export const CALL_LIMIT_MS = 120_000;

export interface SystemNode extends NodeJson {
  readonly Version: { readonly Index: number };
  readonly Spec: { readonly Role: string; readonly Availability: string };
  readonly Status: NodeJson["Status"] & { readonly Conditions?: readonly NodeCondition[] };
}

export interface SystemTask extends TaskJson {
  readonly NetworksAttachments?: readonly {
    readonly Network: { readonly Spec: { readonly Name: string } };
    /** CIDR. */
    readonly Addresses?: readonly string[];
  }[];
  readonly Status: TaskJson["Status"] & {
    readonly Message?: string;
    readonly Timestamp?: string;
    readonly ContainerStatus?: {
      readonly ContainerID?: string;
      readonly PID?: number;
      readonly ExitCode?: number;
    };
  };
}

export interface SystemService extends ServiceJson {
  readonly Endpoint?: { readonly VirtualIPs?: readonly { readonly Addr?: string }[] };
  readonly Version: { readonly Index: number };
  readonly Spec: Record<string, unknown> & { readonly TaskTemplate: Record<string, unknown> };
}

/** The swarm's part of `GET /info`. */
export interface NodeInfo {
  readonly Swarm: {
    readonly NodeID: string;
    readonly LocalNodeState: string;
    readonly ControlAvailable?: boolean;
    readonly Error?: string;
    readonly RemoteManagers?: readonly { readonly Addr: string }[] | null;
  };
}

function listen({ address, port }: TestNode): { ListenAddr: string; AdvertiseAddr: string } {
  return { ListenAddr: hostPortText({ host: address, port }), AdvertiseAddr: address };
}

/** Nodes that form a swarm, as their APIs show it, wherever they run. */
export class TestSwarm<Node extends TestNode> {
  readonly nodes: Node[] = [];
  #tokens = { Worker: "", Manager: "" };
  #addrs: readonly string[] = [];

  node(name: string): Node {
    const found = this.nodes.find((node) => node.name === name);
    assert.ok(found, `no node is called ${name}`);
    return found;
  }

  /** Resolves when the node's API answers. */
  async answering(node: Node): Promise<void> {
    await until(`${node.name} answers`, async () => {
      assert.ok(node.running, `${node.name} has ended`);
      await node.get("/info");
      return true;
    });
  }

  /** Creates a swarm on `manager`; other nodes join through it. */
  async init(manager: Node): Promise<void> {
    await manager.post("/swarm/init", { ...listen(manager), Spec: {} }, CALL_LIMIT_MS);
    await this.meet(manager);
  }

  /** Reads the managers' addresses and the join tokens from a manager. */
  async meet(manager: Node): Promise<void> {
    const { Swarm } = await manager.get<NodeInfo>("/info");
    this.#addrs = (Swarm.RemoteManagers ?? []).map(({ Addr }) => Addr);
    const swarm = await manager.get<{ JoinTokens: { Worker: string; Manager: string } }>("/swarm");
    this.#tokens = swarm.JoinTokens;
  }

  get tokens(): { readonly Worker: string; readonly Manager: string } {
    return this.#tokens;
  }

  /** Control address of the first manager. */
  get addr(): string {
    return this.#addrs[0] ?? "";
  }

  async join(node: Node, role: "Worker" | "Manager"): Promise<void> {
    const body = { ...listen(node), RemoteAddrs: this.#addrs, JoinToken: this.#tokens[role] };
    try {
      await node.post("/swarm/join", body, CALL_LIMIT_MS);
    } catch (error) {
      // On a busy machine the call may time out before the node does, like Docker's.
      if (!/continue in the background/.test(messageOf(error))) throw error;
      await until(`${node.name} has joined`, async () => {
        const { Swarm } = await node.get<NodeInfo>("/info");
        return Swarm.LocalNodeState === "active" ? true : undefined;
      });
    }
  }

  /** A running node that is a manager and knows a leader. */
  async manager(except?: Node): Promise<Node> {
    for (const node of this.nodes) {
      if (!node.running || node === except) continue;
      try {
        const { Swarm } = await node.get<NodeInfo>("/info");
        if (Swarm.ControlAvailable && !Swarm.Error) return node;
      } catch {
        // The node is just starting or stopping.
      }
    }
    throw new Error("no manager with a leader answers");
  }

  async list(): Promise<SystemNode[]> {
    return (await this.manager()).get<SystemNode[]>("/nodes");
  }

  async leader(): Promise<Node> {
    return until("there is a leader", async () => {
      const found = (await this.list()).find((node) => node.ManagerStatus?.Leader);
      if (!found) return undefined;
      const node = this.node(found.Description.Hostname);
      return node.running ? node : undefined;
    });
  }

  /** The swarm's object of a node. */
  async object(node: Node): Promise<SystemNode> {
    const objects = (await this.list()).filter((one) => one.Description.Hostname === node.name);
    const found = objects.find((one) => one.Status.State === "ready") ?? objects.at(-1);
    assert.ok(found, `${node.name} is no node of the swarm`);
    return found;
  }

  /** Changes a node's spec; reads it again and retries if it has changed in between. */
  async changeNode(node: Node, change: Record<string, string>): Promise<void> {
    await until(`${node.name} is changed`, async () => {
      const { ID, Version, Spec } = await this.object(node);
      const manager = await this.manager();
      await manager.post(`/nodes/${ID}/update?version=${Version.Index}`, { ...Spec, ...change });
      return true;
    });
  }

  /** Resolves when every running node, and no other, is Ready, and exactly `managers` are reachable. */
  async allReady(managers?: number): Promise<void> {
    const running = this.nodes.filter((node) => node.running);
    await until("all nodes are Ready", async () => {
      const away = running.find((node) => !node.registered);
      assert.equal(away?.name, undefined, "a node that has not registered yet");
      const nodes = await this.list();
      const ready = nodes.filter((node) => node.Status.State === "ready");
      assert.equal(ready.length, running.length, "nodes that are Ready");
      const states = nodes.flatMap((node) => node.ManagerStatus?.Reachability ?? []);
      const reachable = states.filter((state) => state === "reachable").length;
      if (managers !== undefined) assert.equal(reachable, managers, "managers that are reachable");
      else assert.equal(reachable, states.length, "managers that are reachable");
      return true;
    });
  }

  async service(name: string): Promise<SystemService> {
    return (await this.manager()).get<SystemService>(`/services/${name}`);
  }

  async tasks(name: string, filter: Record<string, string[]> = {}): Promise<SystemTask[]> {
    const query = filters({ service: [name], ...filter });
    return (await this.manager()).get<SystemTask[]>(`/tasks?${query}`);
  }

  /** Waits until exactly `count` wanted tasks are running, on nodes that are Ready. */
  async running(name: string, count: number, limitMs?: number): Promise<SystemTask[]> {
    return until(
      `${count} tasks of ${name} run`,
      async () => {
        const tasks = await this.tasks(name, { "desired-state": ["running"] });
        const nodes = (await this.list()).filter((node) => node.Status.State === "ready");
        const ready = new Set(nodes.map((node) => node.ID));
        const good = tasks.filter(
          (task) => task.Status.State === "running" && ready.has(task.NodeID ?? ""),
        );
        const why = tasks.map((task) => `${task.Status.State} ${task.Status.Err ?? ""}`);
        assert.deepEqual([good.length, tasks.length], [count, count], why.join("; "));
        return good;
      },
      limitMs,
    );
  }

  async removeService(name: string): Promise<void> {
    await (await this.manager()).delete(`/services/${name}`);
  }
}
