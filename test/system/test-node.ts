import { call } from "../../tools/demo/api.ts";

/** Number of lines of a node's log that a failed test prints. */
const LOG_LINES = 40;

/** A swarmd of a test, wherever it runs: its API and its log. */
export abstract class TestNode {
  abstract readonly name: string;
  /** Path of its API's socket. */
  abstract readonly socket: string;
  /** Address at which other nodes reach it. */
  abstract readonly address: string;
  /** Port on which it listens as a manager; 0 for a free one. */
  abstract readonly port: number;
  #registrations = 0;

  /** Whether it is started and not frozen. */
  abstract get running(): boolean;

  /** Everything the node wrote to its log. */
  abstract log(): string;

  get<T>(where: string): Promise<T> {
    return call<T>(this.socket, "GET", where);
  }

  post<T>(where: string, body?: unknown, timeoutMs?: number): Promise<T> {
    return call<T>(this.socket, "POST", where, body, timeoutMs);
  }

  put(where: string, body: unknown): Promise<void> {
    return call<void>(this.socket, "PUT", where, body);
  }

  delete(where: string): Promise<void> {
    return call<void>(this.socket, "DELETE", where);
  }

  /** Whether this run of the process has registered with a leader. */
  get registered(): boolean {
    return this.running && this.#timesRegistered() > this.#registrations;
  }

  #timesRegistered(): number {
    return this.log().split("registered with the leader").length;
  }

  /** To be called before each start. */
  protected forgetRegistrations(): void {
    this.#registrations = this.#timesRegistered();
  }

  logTail(): string {
    return this.log().trimEnd().split("\n").slice(-LOG_LINES).join("\n");
  }
}
