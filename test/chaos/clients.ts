import { ApiError, call } from "../../tools/demo/api.ts";
import { systemClock } from "../../lib/clock.ts";
import type { SeededRandom } from "../../lib/random.ts";
import { until } from "../system/cluster.ts";
import type { SwarmProcess } from "../system/swarm-process.ts";
import type { RegisterCall } from "./history.ts";
import type { Machine, Machines } from "./machines.ts";
import { pause } from "./pause.ts";

const CLIENTS = 8;
/** Pause between two calls of a client: the machine has other work. */
const PAUSE_MS = 30;
/** Timeout of a call. It is short, so that some calls end with an outcome that the client never learns. */
const CALL_LIMIT_MS = 3_000;
/** Number of registers in use at once, and for how long: only short histories can be searched. */
const REGISTERS = 2;
const REGISTERS_LAST_MS = 15_000;
/** One call in this many creates a config that must not disappear. */
const KEPT_ONE_IN = 20;

interface ConfigJson {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly Spec: { readonly Name: string; readonly Labels: { readonly value?: string } };
}

/** The body of a config whose label `value` is a register. */
const body = (name: string, value: string): object => ({
  Name: name,
  Labels: { value },
  Data: Buffer.from("register").toString("base64"),
});

/**
 * Clients that read and change registers through all managers, each with one call at a time. A register is a label
 * of a config, and is changed at the version that was read (compare-and-set).
 */
export class Clients {
  readonly histories = new Map<string, RegisterCall[]>();
  /** Configs whose creation was acknowledged. */
  readonly kept: string[] = [];
  readonly #machines: Machines;
  readonly #random: SeededRandom;
  #start = 0;
  #writes = 0;

  constructor(machines: Machines, random: SeededRandom) {
    this.#machines = machines;
    this.#random = random;
  }

  /** Calls that were answered, and all calls. */
  get counts(): { readonly answered: number; readonly calls: number } {
    const all = [...this.histories.values()].flat();
    return { answered: all.filter(({ output }) => output !== null).length, calls: all.length };
  }

  /** Creates the registers of a run. */
  async prepare(durationMs: number): Promise<void> {
    const manager = await this.#machines.cluster.manager();
    const count = REGISTERS * Math.ceil(durationMs / REGISTERS_LAST_MS);
    for (let i = 0; i < count; i++) {
      const name = `register-${i}`;
      await manager.post("/configs/create", body(name, ""));
      this.histories.set(name, []);
    }
  }

  /** Resolves some time after the signal has aborted, when all calls have ended. */
  async run(signal: AbortSignal): Promise<void> {
    this.#start = systemClock.monotonic();
    const names = [...this.histories.keys()];
    const client = async (id: number): Promise<void> => {
      const random = this.#random.split(`client ${id}`);
      while (!signal.aborted) {
        const managers = this.#machines.all.filter(({ swarmd }) => swarmd.name.startsWith("m"));
        const { swarmd } = managers[random.int(managers.length)] as Machine;
        const age = Math.floor(this.#now() / REGISTERS_LAST_MS);
        const name = names[age * REGISTERS + random.int(REGISTERS)] ?? names.at(-1)!;
        if (random.int(KEPT_ONE_IN) === 0) await this.#keep(swarmd);
        else await this.#readAndChange(name, swarmd, managers[random.int(managers.length)]!.swarmd);
        await pause(PAUSE_MS);
      }
    };
    await Promise.all(Array.from({ length: CLIENTS }, (_, id) => client(id)));
  }

  /** Reads every register one last time. */
  async readAll(): Promise<void> {
    for (const name of this.histories.keys())
      await until(`${name} is read`, async () =>
        this.#read(name, await this.#machines.cluster.manager()),
      );
  }

  /** Names the configs whose creation was acknowledged but which are missing; undefined if there are none. */
  async lost(): Promise<string | undefined> {
    const manager = await this.#machines.cluster.manager();
    const configs = await manager.get<ConfigJson[]>("/configs?consistency=linearizable");
    const names = new Set(configs.map(({ Spec }) => Spec.Name));
    const lost = this.kept.filter((name) => !names.has(name));
    return lost.length > 0 ? `${lost.length} of ${this.kept.length}: ${lost.join(" ")}` : undefined;
  }

  async #readAndChange(name: string, reader: SwarmProcess, writer: SwarmProcess): Promise<void> {
    const config = await this.#read(name, reader);
    if (!config) return;
    const expected = config.Spec.Labels.value ?? "";
    const value = `v${++this.#writes}`;
    const where = `/configs/${config.ID}/update?version=${config.Version.Index}`;
    const called = this.#now();
    const output = await outcome(() => change(writer, where, body(name, value)));
    this.#note(name, { kind: "cas", asked: writer.name, value, expected, called, output });
  }

  async #read(name: string, reader: SwarmProcess): Promise<ConfigJson | undefined> {
    const { name: asked } = reader;
    const called = this.#now();
    try {
      const config = await call<ConfigJson>(
        reader.socket,
        "GET",
        `/configs/${name}?consistency=linearizable`,
        undefined,
        CALL_LIMIT_MS,
      );
      const output = config.Spec.Labels.value ?? "";
      this.#note(name, { kind: "get", asked, value: "", expected: "", called, output });
      return config;
    } catch {
      return undefined;
    }
  }

  async #keep(writer: SwarmProcess): Promise<void> {
    const name = `kept-${++this.#writes}`;
    const output = await outcome(() => change(writer, "/configs/create", body(name, "")));
    if (output === "true") this.kept.push(name);
  }

  #note(name: string, call: Omit<RegisterCall, "returned">): void {
    const returned = call.output === null ? Infinity : this.#now();
    this.histories.get(name)?.push({ ...call, returned });
  }

  #now(): number {
    return systemClock.monotonic() - this.#start;
  }
}

const change = ({ socket }: SwarmProcess, where: string, what: object): Promise<unknown> =>
  call(socket, "POST", where, what, CALL_LIMIT_MS);

/** Whether a change was made; null if unknown, as after any error except Docker's error for a stale version. */
async function outcome(attempt: () => Promise<unknown>): Promise<string | null> {
  try {
    await attempt();
    return "true";
  } catch (error) {
    return error instanceof ApiError && /update out of sequence/.test(error.message)
      ? "false"
      : null;
  }
}
