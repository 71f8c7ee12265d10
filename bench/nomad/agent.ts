import type { ChildProcess } from "node:child_process";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { reservePort } from "../../test/fakes/reserve-port.ts";
import { end, start } from "../child.ts";
import { until } from "../waiting.ts";

const POLL_MS = 100;
const WAIT_MAX_MS = 120_000;

/** Disables everything that would make Nomad contact another program or machine. */
const NO_FINGERPRINTS = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault";

/** What the tasks of a job run. */
export interface NomadTask {
  readonly Driver: "raw_exec" | "docker";
  readonly Config: object;
}

interface Allocation {
  readonly ClientStatus: string;
}

/** A server and client in one process, with its state on disk. It listens and connects on loopback only. */
function configOf(directory: string, ports: readonly number[], engineSocket: string): string {
  const [http, rpc, serf] = ports;
  return `
    data_dir = ${JSON.stringify(join(directory, "data"))}
    bind_addr = "127.0.0.1"
    disable_update_check = true
    ports { http = ${http}\n rpc = ${rpc}\n serf = ${serf} }
    advertise { http = "127.0.0.1"\n rpc = "127.0.0.1"\n serf = "127.0.0.1" }
    consul { auto_advertise = false\n server_auto_join = false\n client_auto_join = false }
    server { enabled = true\n bootstrap_expect = 1 }
    client {
      enabled = true
      network_interface = "lo"
      cpu_total_compute = 4000
      options { "fingerprint.denylist" = "${NO_FINGERPRINTS}"\n "driver.allowlist" = "raw_exec,docker" }
    }
    plugin "raw_exec" { config { enabled = true } }
    plugin "docker" { config { endpoint = "unix://${engineSocket}"\n gc { image = false } } }`;
}

/** A Nomad agent. */
export class Nomad implements AsyncDisposable {
  readonly process: ChildProcess;
  readonly #url: string;
  readonly #signal: AbortSignal;

  private constructor(child: ChildProcess, url: string, signal: AbortSignal) {
    this.process = child;
    this.#url = url;
    this.#signal = signal;
  }

  /** Resolves when its node is ready. */
  static async start(
    { program, directory, engineSocket }: Record<"program" | "directory" | "engineSocket", string>,
    signal: AbortSignal,
  ): Promise<Nomad> {
    const ports = [await reservePort(), await reservePort(), await reservePort()];
    const config = join(directory, "nomad.hcl");
    await mkdir(directory, { recursive: true });
    await writeFile(config, configOf(directory, ports, engineSocket));
    // Nomad mounts a tmpfs for each task, which must not outlive it.
    const within = ["unshare", "--mount", "--propagation=private"];
    const child = start({ command: program, args: ["agent", `-config=${config}`], within });
    const nomad = new Nomad(child, `http://127.0.0.1:${ports[0]}/v1`, signal);
    await nomad.#until("Nomad's node is ready", async () => {
      const nodes = await nomad.#call<{ Status: string }[]>("GET", "/nodes").catch(() => []);
      return nodes[0]?.Status === "ready";
    });
    return nomad;
  }

  /** Creates a service and resolves when the API says that all its tasks run. */
  async run(name: string, count: number, task: NomadTask): Promise<void> {
    const Tasks = [{ Name: "task", ...task, Resources: { CPU: 10, MemoryMB: 32 } }];
    const TaskGroups = [{ Name: "group", Count: count, EphemeralDisk: { SizeMB: 110 }, Tasks }];
    await this.#call("POST", "/jobs", { Job: { ID: name, Type: "service", TaskGroups } });
    await this.#until(`${name} runs`, async () => (await this.#running(name)) === count);
  }

  /** Stops it and resolves when no task runs. */
  async remove(name: string): Promise<void> {
    await this.#call("DELETE", `/job/${name}`);
    await this.#until(`${name} has stopped`, async () => (await this.#running(name)) === 0);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return end(this.process, "SIGTERM");
  }

  async #running(name: string): Promise<number> {
    const all = await this.#call<Allocation[]>("GET", `/job/${name}/allocations`);
    return all.filter(({ ClientStatus }) => ClientStatus === "running").length;
  }

  async #until(what: string, holds: () => Promise<boolean>): Promise<void> {
    await until(what, async () => (await holds()) || undefined, this.#signal, WAIT_MAX_MS, POLL_MS);
  }

  async #call<T>(method: string, path: string, body?: object): Promise<T> {
    const response = await fetch(this.#url + path, { method, body: JSON.stringify(body) });
    if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`);
    return (await response.json()) as T;
  }
}
