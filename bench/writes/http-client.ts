import { Agent, request } from "node:http";

/** A client for Docker's API over a unix socket, with persistent connections. */
export class HttpClient {
  readonly #agent: Agent;
  readonly socketPath: string;

  constructor(socketPath: string, connections: number) {
    this.socketPath = socketPath;
    this.#agent = new Agent({ keepAlive: true, maxSockets: connections });
  }

  /** Returns the JSON of the response; undefined without a body. Rejects for a status of 400 or above. */
  async call(...args: Parameters<HttpClient["read"]>): Promise<unknown> {
    const answer = (await this.read(...args)).toString();
    return answer.startsWith("{") || answer.startsWith("[") ? JSON.parse(answer) : undefined;
  }

  /** Like {@link call}, but returns the body as it is. */
  read(
    method: "GET" | "POST" | "DELETE",
    path: string,
    body?: unknown,
    version = "1.41",
  ): Promise<Buffer> {
    const text = body === undefined ? "" : JSON.stringify(body);
    const headers = {
      "content-type": "application/json",
      "content-length": Buffer.byteLength(text),
    };
    return new Promise((resolve, reject) => {
      const call = request(
        {
          socketPath: this.socketPath,
          agent: this.#agent,
          method,
          path: `/v${version}${path}`,
          headers,
        },
        (response) => {
          const chunks: Buffer[] = [];
          response.on("data", (chunk: Buffer) => chunks.push(chunk));
          response.on("error", reject);
          response.on("end", () => {
            const answer = Buffer.concat(chunks);
            const status = response.statusCode ?? 0;
            if (status >= 400)
              reject(new Error(`${method} ${path}: ${status} ${answer.toString()}`));
            else resolve(answer);
          });
        },
      );
      call.on("error", reject);
      call.end(text);
    });
  }

  close(): void {
    this.#agent.destroy();
  }
}
