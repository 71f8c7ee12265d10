import type { KeptFile, StackPlan, StackStep, Deployed } from "../contract/api/stack-types.ts";
import type { Stack } from "../compose/load.ts";
import { linked } from "../lib/abort.ts";
import { systemClock } from "../lib/clock.ts";
import { currentUser } from "../lib/current-user.ts";
import { defaultPaths } from "../contract/default-paths.ts";
import type { Service, ServiceSpec } from "../contract/api/service-types.ts";
import type { Health } from "../contract/api/skep-types.ts";
import type { Node, Task } from "../contract/api/types.ts";
import { SwarmError } from "../lib/errors.ts";
import { systemRandom } from "../lib/random.ts";
import { readInput } from "../lib/read-input.ts";
import { send, type Api, type Filters, type Inputs } from "./api.ts";
import { readHealth } from "./calls/health.ts";
import { readNode } from "./calls/nodes.ts";
import { createService, listServices, readService } from "./calls/services.ts";
import { readTask } from "./calls/tasks.ts";
import { followSwarm, type Followed } from "./follow/follow.ts";
import { readStackFiles } from "./stack/load.ts";
import { removeInOrder } from "./stack/intents.ts";
import type { StackWork } from "./stack/steps.ts";
import { waitForStack, type ServiceProgress } from "./stack/watch.ts";
import { parseEndpoint, tokenEndpoint, type CertificateFiles } from "./transport/endpoint.ts";
import { openApi } from "./transport/open-api.ts";
import type { RouteKey, ResponseOf } from "../contract/routes/table.ts";
import { editService } from "./calls/edit-service.ts";
import { deployStack, planStack, readKeptFiles, type DeployOptions } from "./stack/deploy.ts";

export interface ConnectOptions {
  /** `unix:///path`, `ssh://user@host` or `tcp://host:port`. @default `SWARM_HOST`, or else the user's default socket */
  readonly host?: string;
  /** Files for TLS over TCP. */
  readonly tls?: CertificateFiles;
  /** From `swarm token create`. It contains the managers' addresses and names their CA. @default `SWARM_ACCESS_TOKEN` */
  readonly token?: string;
  /** The team that requests act for. @default `SWARM_TEAM` */
  readonly team?: string;
  /** Aborts everything that the client does. */
  readonly signal?: AbortSignal;
  /** @default warnings are dropped */
  readonly onWarning?: (text: string) => void;
}

export interface LoadStackOptions {
  /** @default the `name` in the files */
  readonly name?: string;
  readonly profiles?: readonly string[];
  /** Whether keys that give access to the node, such as `privileged`, take effect. @default false: they give a warning */
  readonly allowPrivileged?: boolean;
  /** @default the environment of this process */
  readonly variables?: Readonly<Record<string, string | undefined>>;
}

interface Stepped {
  /** Called for each object: in a deployment once all are stored, and in a removal when its turn has come. */
  readonly onStep?: (step: StackStep) => void;
}

async function readFile(path: string): Promise<Uint8Array> {
  try {
    return await readInput(path);
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== "ENOENT") throw cause;
    throw new SwarmError("not-found", `cannot read ${path}: no such file`, { cause });
  }
}

/** A connection to a swarm. Its methods throw {@link SwarmError}s; objects are named by name, id or a prefix of the id. */
export class Client {
  /** For streams, and for requests that {@link Client.send} does not know. */
  readonly api: Api;
  readonly #work: StackWork;

  private constructor(work: StackWork) {
    this.api = work.api;
    this.#work = work;
  }

  /** Sends nothing yet. */
  static async open(options: ConnectOptions = {}): Promise<Client> {
    const { env } = process;
    const { onWarning = (): void => {} } = options;
    // Node warns of many listeners on an ordinary signal.
    const { signal } = linked(options.signal ?? new AbortController().signal);
    const { token = env["SWARM_ACCESS_TOKEN"], team = env["SWARM_TEAM"], tls } = options;
    const host = options.host || env["SWARM_HOST"];
    const endpoint =
      token === undefined
        ? parseEndpoint(host || `unix://${defaultPaths({ ...currentUser(env), env }).socket}`, tls)
        : tokenEndpoint(token, host, tls);
    const api = await openApi({ ...endpoint, ...(team && { team }) }, signal);
    return new Client({ api, clock: systemClock, signal, onWarning, onStep: () => {} });
  }

  /** Sends a request to a route that responds with JSON or nothing: `send("GET /nodes/:id", { id })`. */
  send<K extends RouteKey>(route: K, ...input: Inputs<K>): Promise<ResponseOf<K>> {
    return send(this.api, route, ...input);
  }

  /** What is wrong with the node and its swarm. */
  health(): Promise<Health> {
    return readHealth(this.api, true);
  }

  nodes(filters: Filters = {}): Promise<readonly Node[]> {
    return this.send("GET /nodes", { query: { filters } });
  }

  node(name: string): Promise<Node> {
    return readNode(this.api, name);
  }

  /** With the counts of their tasks. */
  services(filters: Filters = {}): Promise<readonly Service[]> {
    return listServices(this.api, filters, true);
  }

  service(name: string): Promise<Service> {
    return readService(this.api, name);
  }

  tasks(filters: Filters = {}): Promise<readonly Task[]> {
    return this.send("GET /tasks", { query: { filters } });
  }

  task(name: string): Promise<Task> {
    return readTask(this.api, name);
  }

  /** Resolves to the id of the new service. */
  async createService(spec: ServiceSpec): Promise<string> {
    const { ID, Warnings } = await createService(this.api, spec);
    for (const warning of Warnings) this.#work.onWarning(warning);
    return ID;
  }

  /** `change` is called again if somebody else has changed the service meanwhile. */
  async updateService(name: string, change: (spec: ServiceSpec) => ServiceSpec): Promise<void> {
    const retrying = { ...this.#work, random: () => Promise.resolve(systemRandom) };
    const options = { registryAuthFrom: "spec" } as const;
    const { warnings } = await editService(this.api, name, change, retrying, options);
    for (const warning of warnings) this.#work.onWarning(warning);
  }

  async removeService(name: string): Promise<void> {
    await send(this.api, "DELETE /services/:id", { id: name });
  }

  /** Reads Compose files of this machine; later ones are merged into earlier ones. The result has the warnings. */
  loadStack(files: readonly string[], options: LoadStackOptions = {}): Promise<Stack> {
    const { name: stack = "", profiles = [], variables = process.env, allowPrivileged } = options;
    return readStackFiles(files, { stack, profiles, variables, allowPrivileged }, readFile);
  }

  planStack(stack: Stack, options: DeployOptions = {}): Promise<StackPlan> {
    return planStack(this.#work, stack, options);
  }

  /** Writes nothing unless all of the stack is valid. It does not wait for tasks. */
  deployStack(stack: Stack, options: DeployOptions & Stepped = {}): Promise<readonly Deployed[]> {
    return deployStack(this.#stepped(options), stack, options);
  }

  /** Resolves when each service runs, has failed or is unplaceable. */
  waitForStack(
    deployed: readonly Deployed[],
    onProgress: (services: readonly ServiceProgress[]) => void = () => {},
  ): Promise<readonly ServiceProgress[]> {
    return waitForStack(this.#work, deployed, onProgress);
  }

  /** The Compose files that the stack was deployed from, before variables were replaced. */
  stackFiles(name: string): Promise<readonly KeptFile[]> {
    return readKeptFiles(this.api, name);
  }

  removeStack(name: string, options: Stepped = {}): Promise<void> {
    return removeInOrder(this.#stepped(options), { Stack: name });
  }

  /** Calls `show` with the nodes, services, tasks and findings whenever they change. Returns the function that ends this. */
  follow(show: (known: Followed) => void): () => void {
    const life = linked(this.#work.signal);
    followSwarm({ ...this.#work, signal: life.signal }, show);
    return () => {
      life.abort();
      life[Symbol.dispose]();
    };
  }

  #stepped({ onStep }: Stepped): StackWork {
    return onStep ? { ...this.#work, onStep } : this.#work;
  }
}
