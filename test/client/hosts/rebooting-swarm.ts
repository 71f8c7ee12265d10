/** A swarm whose machines reboot in virtual time, for `swarm node reboot`. */
import { runProgram, type Outcome } from "../../../cli/program.ts";
import type { Api, Call } from "../../../client/api.ts";
import type { Host } from "../../../client/hosts/host.ts";
import { BOOT_ID_FILE } from "../../../client/hosts/reboot-scripts.ts";
import { cancelled } from "../../../lib/abort.ts";
import { sleep } from "../../../lib/clock.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { contextOf, words, type Run } from "../../cli/harness.ts";
import { node, service, task } from "../../cli/objects.ts";
import type { Json } from "../../fakes/docker-api.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

export const UNLOCK_KEY = "SWMKEY-1-abc";
const SHUTDOWN_MS = 2_000;
const BOOT_MS = 8_000;
const idOf = (name: string): string => name.padEnd(25, "0");

/** A machine, with one member of the service `store`. Its name is also its address. */
export class FakeMachine {
  readonly name: string;
  boots = 0;
  state: "up" | "stopping" | "off" = "up";
  isLocked = false;
  /** Whether its member really serves. */
  serves = true;
  /** The boot in which the member began that the managers know. */
  reportedBoot = 0;
  /** How long its member needs to start. The managers hear nothing of it until then. */
  startMs = 14_000;
  bootMs = BOOT_MS;
  /** Whether its swarmd listens after a boot. */
  startsSwarmd = true;
  /** What it answers when asked whether it needs a reboot. */
  required = "yes";
  /** What `systemctl reboot` fails with. */
  refusal = "";
  conditionsAfterBoot: readonly Json[] = [];
  mountsShareAtBoot = true;

  constructor(name: string) {
    this.name = name;
  }

  get isManager(): boolean {
    return this.name.startsWith("m");
  }

  get isReady(): boolean {
    return this.state !== "off" && !this.isLocked;
  }
}

/** Names that begin with `m` are managers. The client's context points at m1. */
export class RebootingSwarm {
  readonly clock = new SimClock();
  readonly machines: readonly FakeMachine[];
  /** `run NAME` and `reboot NAME`, in order. */
  readonly events: string[] = [];
  /** The most members that were ever missing at once. */
  missingMax = 0;
  leader = "m1";
  hasAutolock = false;
  labels: Json = { own: "label" };
  /** Further services and tasks. */
  more: () => { services: readonly Json[]; tasks: readonly Json[] } = () => ({
    services: [],
    tasks: [],
  });
  /** The `Services` of what-if. */
  forecast: (name: string) => readonly Json[] = () => [];
  /** The user's command: how long it takes, whether it restarts the engine, and where it fails. */
  command = { ms: 1_000, restartsEngine: false, failsOn: "" };
  /** The machine on which the client runs. */
  own = "";
  /** The client is killed at this request or script, counted from 1. */
  killAt = Infinity;
  calls = 0;
  /** The numbers of the calls that have changed something. */
  readonly changes: number[] = [];
  #version = 1;

  constructor(...names: readonly string[]) {
    this.machines = names.map((name) => new FakeMachine(name));
  }

  machine(name: string): FakeMachine {
    return this.machines.find((one) => one.name === name)!;
  }

  /** Runs `swarm node reboot LINE` to its end. */
  async reboot(line: string, answer = UNLOCK_KEY, isInputTTY = false): Promise<Run> {
    const kill = new AbortController();
    const { signal } = kill;
    const step = async (): Promise<void> => {
      await Promise.resolve();
      if (++this.calls === this.killAt) kill.abort(cancelled("killed"));
      signal.throwIfAborted();
    };
    const printed = { out: "", err: "" };
    const files: Record<string, string> = this.own
      ? { [BOOT_ID_FILE]: `${bootId(this.machine(this.own))}\n` }
      : {};
    const world = { clock: this.clock, signal, answer, files, terminal: { isInputTTY } };
    let outcome: Outcome | undefined;
    // The program loads its modules in real time, so virtual time begins when it connects.
    await new Promise<void>((begin) => {
      const connect = (): Promise<Api> => {
        begin();
        return Promise.resolve(this.#api(this.machine("m1"), step));
      };
      void runProgram(words(`node reboot ${line}`), {
        ...contextOf(undefined, world, (stream, text) => (printed[stream] += text)),
        connect,
        openHost: (name) => this.#host(this.machine(name), step, signal),
      }).then((ended) => {
        outcome = ended;
        begin();
      });
    });
    await this.clock.until(() => outcome !== undefined, 3_600_000);
    kill.abort(cancelled("ended"));
    return { status: -1, ...outcome, ...printed };
  }

  #stopMember(machine: FakeMachine): void {
    machine.serves = false;
    const missing = this.machines.filter(({ serves }) => !serves).length;
    this.missingMax = Math.max(this.missingMax, missing);
  }

  #startMember(machine: FakeMachine): void {
    this.clock.after(machine.startMs, () => {
      machine.serves = true;
      machine.reportedBoot = machine.boots;
    });
  }

  #restart(machine: FakeMachine): void {
    this.changes.push(this.calls);
    this.events.push(`reboot ${machine.name}`);
    machine.state = "stopping";
    this.clock.after(SHUTDOWN_MS, () => {
      machine.state = "off";
      this.#stopMember(machine);
      const successor = this.machines.find((one) => one.isManager && one.isReady);
      if (this.leader === machine.name && successor) this.leader = successor.name;
    });
    this.clock.after(SHUTDOWN_MS + machine.bootMs, () => {
      machine.state = "up";
      machine.boots++;
      machine.isLocked = this.hasAutolock && machine.isManager;
      this.#startMember(machine);
    });
  }

  #host(machine: FakeMachine, step: () => Promise<void>, signal: AbortSignal): Host {
    const { name } = machine;
    const run = async (script: string): Promise<string> => {
      await step();
      if (machine.state === "off") throw new SwarmError("failed-precondition", "No route to host");
      if (script.includes("date +%s")) return "member=yes";
      if (script.includes("swarm info")) return idOf(name);
      if (script.includes("reboot-required")) return `${machine.required}\n`;
      if (script.includes(BOOT_ID_FILE))
        return `${bootId(machine)}\n${machine.state === "stopping" ? "it is shutting down\n" : ""}`;
      if (machine.refusal) return machine.refusal;
      this.#restart(machine);
      throw new SwarmError("failed-precondition", "Connection closed by remote host");
    };
    const follow: Host["follow"] = async (_, onLine) => {
      await step();
      this.changes.push(this.calls);
      this.events.push(`run ${name}`);
      onLine(`patching \u001b${name}`);
      if (this.command.restartsEngine) {
        this.#stopMember(machine);
        this.#startMember(machine);
      }
      await sleep(this.clock, this.command.ms, signal);
      if (this.command.failsOn === name)
        throw new SwarmError("failed-precondition", "exit status 100");
    };
    const swarmd = this.#api(machine, step);
    return { destination: name, engine: swarmd, swarmd, run, follow };
  }

  #api(machine: FakeMachine, step: () => Promise<void>): Api {
    const request = async (call: Call): Promise<unknown> => {
      await step();
      return this.#answer(machine, call);
    };
    return { endpoint: { kind: "unix" }, ping: () => Promise.resolve(), request } as Api;
  }

  #answer(machine: FakeMachine, { path, query, body }: Call): unknown {
    if (machine.state === "off")
      throw new SwarmError("unavailable", `cannot reach ${machine.name}`);
    if (machine.boots > 0 && !machine.startsSwarmd)
      throw new SwarmError("unavailable", 'cannot reach swarmd. Start it with "swarmd"');
    const Spec = { Labels: this.labels, EncryptionConfig: { AutoLockManagers: this.hasAutolock } };
    const LocalNodeState = machine.isLocked ? "locked" : "active";
    if (path === "/info")
      return { Swarm: { NodeID: idOf(machine.name), LocalNodeState, Cluster: { Spec } } };
    if (path === "/swarm/unlock" && (body as Json)["UnlockKey"] === UNLOCK_KEY)
      return void (machine.isLocked = false);
    if (machine.isLocked) throw new SwarmError("unavailable", "the swarm needs to be unlocked");
    switch (path) {
      case "/swarm":
        return { Spec, Version: { Index: this.#version } };
      case "/swarm/unlockkey":
        return { UnlockKey: UNLOCK_KEY };
      case "/swarm/update":
        if (query?.["version"] !== this.#version) throw new SwarmError("out-of-sequence", "stale");
        this.#version++;
        this.changes.push(this.calls);
        return void (this.labels = (body as typeof Spec).Labels);
      case "/nodes":
        return this.machines.map((one) => this.#node(one));
      case "/services":
        return [storeOf(this.machines.length), ...this.more().services];
      case "/tasks":
        return [...this.machines.map(memberOn), ...this.more().tasks];
      case "/skep/v1/nodes/what-if":
        return { KeepsQuorum: true, Services: this.forecast(String(query?.["down"]).slice(0, 2)) };
      default: {
        const named = this.machines.find(({ name }) => path === `/nodes/${name}`);
        if (!named) throw new SwarmError("not-found", `${path} not found`);
        return this.#node(named);
      }
    }
  }

  #node({
    name,
    isManager,
    isReady,
    boots,
    conditionsAfterBoot,
    mountsShareAtBoot,
  }: FakeMachine): Json {
    const Reachability = isReady ? "reachable" : "unreachable";
    const Conditions = boots > 0 ? conditionsAfterBoot : [];
    return node(name, name, {
      Description: {
        Hostname: name,
        NetworkPaths: boots === 0 || mountsShareAtBoot ? ["/mnt/share"] : [],
      },
      Status: { State: isReady ? "ready" : "down", Addr: name, Conditions },
      ...(isManager && { ManagerStatus: { Leader: name === this.leader, Reachability } }),
    });
  }
}

function storeOf(replicas: number): Json {
  const store = service("store", "store", replicas);
  const ContainerSpec = {
    Image: "store",
    Mounts: [{ Type: "bind", Source: "/mnt/share/", Target: "/data" }],
  };
  return { ...store, Spec: { ...(store["Spec"] as Json), TaskTemplate: { ContainerSpec } } };
}

function bootId({ name, boots }: FakeMachine): string {
  return `${name}-boot-${boots}`;
}

/** After a boot, the task of the boot before is still shown as running. */
function memberOn({ name, serves, boots, reportedBoot }: FakeMachine, at: number): Json {
  const isStale = reportedBoot < boots;
  const owner = { service: "store", slot: at + 1, node: name };
  return task(`${name}b${reportedBoot}t`, owner, serves || isStale ? "running" : "starting");
}
