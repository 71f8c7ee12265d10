import http from "node:http";
import { sleep, type Clock } from "../../lib/clock.ts";
import { messageOf } from "../../lib/errors.ts";

/** Pause between a response and the next request to the same node, milliseconds. */
const PAUSE_MS = 50;
/** Timeout of a request, milliseconds. */
const ANSWER_LIMIT_MS = 10_000;

/** Number of failures that are kept for the report. */
const FAILURES_MAX = 10;

/** A node that receives requests. */
export interface AskedNode {
  readonly name: string;
  readonly address: string;
  readonly pid: number | undefined;
  /** Whether its process runs and has not been told to stop. */
  readonly isRunning: boolean;
}

/** Results of the requests. */
export interface Tally {
  readonly sent: number;
  /** Requests not answered although the node kept running. */
  readonly lost: number;
  /** Requests in progress when the node was killed. */
  readonly cut: number;
}

/** Sends one request on a new connection, like `curl`, and returns the line in the response. */
export function ask(address: string, port: number): Promise<string> {
  return new Promise((resolve, reject) => {
    const request = http.get({ host: address, port, agent: false, timeout: ANSWER_LIMIT_MS });
    request.on("timeout", () => request.destroy(new Error("no answer in time")));
    request.on("error", reject);
    request.on("response", (response) => {
      const chunks: Buffer[] = [];
      response.on("data", (chunk: Buffer) => chunks.push(chunk));
      response.on("error", reject);
      response.on("end", () => {
        if (response.statusCode === 200) resolve(Buffer.concat(chunks).toString().trim());
        else reject(new Error(`HTTP ${response.statusCode}`));
      });
    });
  });
}

/** Requests the page from every node of the demo, repeatedly, while the node is up. */
export class Traffic {
  readonly #nodes: readonly AskedNode[];
  readonly #port: number;
  readonly #clock: Clock;
  readonly #failures: string[] = [];
  #tally = { sent: 0, lost: 0, cut: 0 };

  constructor(nodes: readonly AskedNode[], port: number, clock: Clock) {
    this.#nodes = nodes;
    this.#port = port;
    this.#clock = clock;
  }

  /** The reasons why requests were lost, each with the node. */
  get failures(): readonly string[] {
    return this.#failures;
  }

  /** The results since the last call. */
  take(): Tally {
    const tally = this.#tally;
    this.#tally = { sent: 0, lost: 0, cut: 0 };
    return tally;
  }

  /** Runs until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    await Promise.all(this.#nodes.map((node) => this.#ask(node, signal)));
  }

  async #ask(node: AskedNode, signal: AbortSignal): Promise<void> {
    /** The process that last answered. A restarted node may not serve the port yet. */
    let up: number | undefined;
    while (!signal.aborted) {
      const { pid } = node;
      if (node.isRunning) {
        const isUp = up === pid;
        if (isUp) this.#tally.sent++;
        try {
          await ask(node.address, this.#port);
          up = pid;
        } catch (error) {
          if (isUp) this.#fail(node, pid, messageOf(error));
        }
      }
      await sleep(this.#clock, PAUSE_MS, signal).catch(() => {});
    }
  }

  #fail(node: AskedNode, pid: number | undefined, why: string): void {
    if (!node.isRunning || node.pid !== pid) {
      this.#tally.cut++;
      return;
    }
    this.#tally.lost++;
    if (this.#failures.length < FAILURES_MAX) this.#failures.push(`${node.name}: ${why}`);
  }
}
