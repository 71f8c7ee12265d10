import { once } from "node:events";
import { WebSocket } from "ws";
import { until } from "../waiting.ts";

const LISTEN_WAIT_MS = 15_000;
/** A block may be overstated by this much. */
const BLOCK_LOOK_MS = 5;

interface Reply {
  readonly id?: number;
  readonly result?: unknown;
}

/** The Node.js flag for a process that may be inspected later. */
export function inspectableAt(port: number): string {
  return `--inspect=127.0.0.1:${port}`;
}

/** A connection to the main thread of another Node.js process. */
export class Inspector implements Disposable {
  readonly #socket: WebSocket;
  readonly #waiting = new Map<number, (result: unknown) => void>();
  #sent = 0;

  private constructor(socket: WebSocket) {
    this.#socket = socket;
    socket.on("message", (data: Buffer) => {
      const { id = 0, result } = JSON.parse(data.toString()) as Reply;
      this.#waiting.get(id)?.(result);
      this.#waiting.delete(id);
    });
  }

  /** Connects to a process that was started with {@link inspectableAt}. */
  static async of(port: number, signal: AbortSignal): Promise<Inspector> {
    const address = async (): Promise<string | undefined> => {
      const response = await fetch(`http://127.0.0.1:${port}/json/list`).catch(() => undefined);
      const targets = (await response?.json()) as { webSocketDebuggerUrl: string }[] | undefined;
      return targets?.[0]?.webSocketDebuggerUrl;
    };
    const url = await until("the inspector listens", address, signal, LISTEN_WAIT_MS);
    const socket = new WebSocket(url, { maxPayload: 0 });
    await once(socket, "open");
    return new Inspector(socket);
  }

  async startProfile(): Promise<void> {
    await this.#post("Profiler.enable");
    await this.#post("Profiler.setSamplingInterval", { interval: 2_000 });
    await this.#post("Profiler.start");
  }

  /** The content of a `.cpuprofile` file. */
  async stopProfile(): Promise<string> {
    const { profile } = (await this.#post("Profiler.stop")) as { profile: unknown };
    return JSON.stringify(profile);
  }

  /** Starts a timer in the process that notes how much CPU time its main thread uses between two rounds of the event loop. */
  async watchBlocks(): Promise<void> {
    await this.#evaluate(`{
      const cpuMs = () => { const { user, system } = process.threadCpuUsage(); return (user + system) / 1000; };
      let longest = 0, before = cpuMs();
      const look = () => { const now = cpuMs(); longest = Math.max(longest, now - before); before = now; };
      const timer = setInterval(look, ${BLOCK_LOOK_MS});
      globalThis.endBlockWatch = () => (clearInterval(timer), longest);
    }`);
  }

  /** Ends that timer. Returns the longest block, in ms. */
  async longestBlock(): Promise<number> {
    return (await this.#evaluate("endBlockWatch()")) as number;
  }

  /** Megabytes of the heap that are in use after a full garbage collection. */
  async liveHeapMb(): Promise<number> {
    await this.#post("HeapProfiler.collectGarbage");
    const { usedSize } = (await this.#post("Runtime.getHeapUsage")) as { usedSize: number };
    return usedSize / 2 ** 20;
  }

  [Symbol.dispose](): void {
    this.#socket.terminate();
  }

  async #evaluate(expression: string): Promise<unknown> {
    const { result, exceptionDetails } = (await this.#post("Runtime.evaluate", { expression })) as {
      result: { value: unknown; description: string };
      exceptionDetails?: object;
    };
    if (exceptionDetails) throw new Error(result.description);
    return result.value;
  }

  #post(method: string, params: object = {}): Promise<unknown> {
    const id = ++this.#sent;
    this.#socket.send(JSON.stringify({ id, method, params }));
    return new Promise((resolve) => this.#waiting.set(id, resolve));
  }
}
