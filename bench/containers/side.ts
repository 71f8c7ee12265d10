import { join } from "node:path";
import type { Site } from "../site.ts";
import type { BenchModules } from "../suite.ts";
import { skepDaemons } from "../writes/skep-daemon.ts";
import { Swarm, type Daemon, type StartDaemon } from "../writes/swarm.ts";
import { killEngine, processesOn, startEngine, type BenchImage, type Engine } from "./engine.ts";

/** A node with its engine. */
export interface Host {
  readonly daemon: Daemon;
  readonly engine: Engine;
}

/** Skep's own programs on a host, by the suffix of an argument in their command lines. */
const PROGRAMS = {
  swarmd: "/node/main.js",
  fabric: "/fabric-entry.js",
} as const;

/** Starts the daemon of one host next to its engine. */
type StartOnEngine = (index: number, engine: Engine) => Promise<Daemon>;

/** One of the two systems: a swarm, with an engine for each of its nodes. */
export class Side implements AsyncDisposable {
  readonly image: BenchImage;
  readonly #hosts: Host[] = [];
  /** The engines that run, with their network namespaces. */
  readonly #engines = new Map<Engine, string>();
  /** Cleanup continues when the run was interrupted. */
  readonly #cleaning = new AbortController().signal;
  #swarm: Swarm | undefined;

  private constructor(image: BenchImage) {
    this.image = image;
  }

  /** Docker's swarm mode, or Skep with an engine of the same build for each swarmd. */
  static async form(
    system: "docker" | "skep",
    { site, image }: { readonly site: Site; readonly image: BenchImage },
    { directory, signal }: BenchModules,
  ): Promise<Side> {
    const side = new Side(image);
    const own = join(directory, system);
    const startOn = system === "docker" ? dockerHost(site) : skepHost(own, site);
    const startHost: StartDaemon = async (index) => {
      const namespace = site.namespaces[index] ?? "";
      const engine = await startEngine(join(own, `engine${index}`), namespace, signal);
      side.#engines.set(engine, namespace);
      await image.give(engine);
      const daemon = await startOn(index, engine);
      side.#hosts.push({ daemon, engine });
      return daemon;
    };
    try {
      side.#swarm = await Swarm.form(startHost, 1, signal);
      return side;
    } catch (error) {
      await side[Symbol.asyncDispose]();
      throw error;
    }
  }

  get swarm(): Swarm {
    if (!this.#swarm) throw new Error("the swarm is not formed yet");
    return this.#swarm;
  }

  /** The engine of the first manager. */
  get engine(): Engine {
    const [first] = this.#hosts;
    if (!first) throw new Error("the swarm has no host");
    return first.engine;
  }

  /** CPU seconds used so far by everything on the hosts: daemons, the programs that they start, and containers. */
  cpu(): number {
    return [...this.#engines.keys()].reduce((sum, engine) => sum + engine.cpu(), 0);
  }

  /** Process ids of these programs of Skep, on all hosts. */
  pidsOf(...programs: readonly (keyof typeof PROGRAMS)[]): readonly number[] {
    const endings = programs.map((name) => PROGRAMS[name]);
    return [...this.#engines.keys()].flatMap((engine) => processesOn(engine, endings));
  }

  hostOf(daemon: Daemon): Host {
    const found = this.#hosts.find((host) => host.daemon === daemon);
    if (!found) throw new Error("no such host");
    return found;
  }

  /** Simulates a power failure: every process of the host ends without notifying others. */
  async kill({ daemon, engine }: Host): Promise<void> {
    await this.#kill(engine);
    this.swarm.forget(daemon);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#engines.keys()].map((engine) => this.#kill(engine)));
    await this.#swarm?.[Symbol.asyncDispose]();
  }

  async #kill(engine: Engine): Promise<void> {
    const namespace = this.#engines.get(engine);
    this.#engines.delete(engine);
    if (namespace !== undefined) await killEngine(engine, namespace, this.#cleaning);
  }
}

const DOCKER_PORT = 2377;

function dockerHost(site: Site): StartOnEngine {
  return (index, engine) => {
    const { process, socketPath } = engine;
    const addr = `${site.hosts[index]}:${DOCKER_PORT}`;
    return Promise.resolve({ process, socketPath, addr, endWith: "SIGKILL" });
  };
}

function skepHost(directory: string, site: Site): StartOnEngine {
  return (index, engine) => skepDaemons(directory, site, engine)(index);
}
