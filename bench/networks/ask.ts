import { outputOf } from "../output.ts";
import type { ClientLoad, ClientResult } from "./programs/protocol.ts";
import { IS_EMULATED } from "./turns.ts";

/** The default port of iperf3. */
export const STREAM_PORT = 5201;
/** Length of a throughput measurement. */
const STREAM_SECONDS = IS_EMULATED ? 1 : 3;
/** Timeout for a target that does not answer, in seconds. */
const PROBE_LIMIT = "20";

/**
 * Prefix of a command line that runs the command elsewhere: in a container, or on a machine outside the cluster.
 */
type Where = readonly string[];

/** A place from which `programs/server.ts` can be queried. */
export class Asker {
  readonly #where: Where;
  readonly #client: Where;

  /** @param client the command line that starts `programs/client.ts` there */
  constructor(where: Where, client: readonly string[]) {
    this.#where = where;
    this.#client = client;
  }

  async ask(load: ClientLoad, signal: AbortSignal): Promise<ClientResult> {
    const line = [...this.#where, ...this.#client, JSON.stringify(load)];
    return JSON.parse(await outputOf(line, signal)) as ClientResult;
  }

  /** Throughput of one TCP stream to the server's iperf3, in megabits per second. */
  async stream({ host }: Pick<ClientLoad, "host">, signal: AbortSignal): Promise<number> {
    const options = ["--client", host, "--time", `${STREAM_SECONDS}`, "--json"];
    const text = await outputOf([...this.#where, "iperf3", ...options], signal);
    const { end } = JSON.parse(text) as {
      readonly end: { readonly sum_received: { readonly bits_per_second: number } };
    };
    return end.sum_received.bits_per_second / 1e6;
  }

  /** Whether the server answers at all. */
  answers(target: Pick<ClientLoad, "host" | "port">, signal: AbortSignal): Promise<boolean> {
    const load: ClientLoad = { ...target, connections: "each", parallel: 1, ms: 1 };
    const line = [...this.#where, "timeout", PROBE_LIMIT, ...this.#client, JSON.stringify(load)];
    return outputOf(line, signal).then(
      () => true,
      () => false,
    );
  }
}
