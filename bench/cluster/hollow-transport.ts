/** A node's streams on a bare HTTP/2 connection. A channel of grpc-js for each node and manager would cost more than the managers do. */
import { connect as connectHttp2, type ClientHttp2Session } from "node:http2";
import { connect as connectTls, type SecureContext } from "node:tls";
import { ROLE_UNITS } from "../../ca/leaf.ts";
import { assert } from "../../lib/assert.ts";
import { unavailable } from "../../lib/errors.ts";
import type { Method, RpcService } from "../../proto/method.ts";

/**
 * The nodes of a process share its event loop. If hundreds connected at once, one round of it would take longer than the
 * leader waits for an answer. Real nodes have CPUs of their own, so here they take turns.
 */
const HANDSHAKES_AT_ONCE = 16;
/** A gRPC message follows a byte for its compression, and its length. */
const PREFIX_BYTES = 5;

const HEADERS = { ":method": "POST", "content-type": "application/grpc", te: "trailers" };

const waiting: (() => void)[] = [];
let handshakes = 0;
let established = 0;

/** The connections of this process that a manager has answered on. */
export function openConnections(): number {
  return established;
}

/** Returns the function that ends the turn. The newest goes first, because the oldest may be about to time out. */
async function handshakeTurn(): Promise<() => void> {
  if (handshakes < HANDSHAKES_AT_ONCE) handshakes++;
  else await new Promise<void>((start) => waiting.push(start));
  return () => {
    const next = waiting.pop();
    if (next) next();
    else handshakes--;
  };
}

function framed(body: Buffer): Buffer {
  const bytes = Buffer.allocUnsafe(PREFIX_BYTES + body.length);
  bytes.writeUInt8(0);
  bytes.writeUInt32BE(body.length, 1);
  body.copy(bytes, PREFIX_BYTES);
  return bytes;
}

/** A call with messages in both directions. Its status is not read: a node treats every end of a stream alike. */
async function* exchange(
  session: ClientHttp2Session,
  method: Method,
  requests: AsyncIterable<unknown>,
): AsyncIterable<unknown> {
  try {
    const stream = session.request({ ...HEADERS, ":path": method.path });
    const feed = async (): Promise<void> => {
      for await (const request of requests) stream.write(framed(method.requestSerialize(request)));
      stream.end();
    };
    feed().catch(() => stream.destroy());
    let rest: Buffer = Buffer.alloc(0);
    for await (const chunk of stream as AsyncIterable<Buffer>) {
      rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
      while (rest.length >= PREFIX_BYTES) {
        const end = PREFIX_BYTES + rest.readUInt32BE(1);
        if (rest.length < end) break;
        yield method.responseDeserialize(rest.subarray(PREFIX_BYTES, end));
        rest = rest.subarray(end);
      }
    }
  } catch (cause) {
    throw unavailable("the connection to the manager broke", { cause });
  }
}

/** Takes the place of `RpcConnection` under a `NodeConnection`. The first call opens the connection. */
export class HollowTransport {
  readonly #addr: string;
  readonly #secureContext: SecureContext;
  #session: ClientHttp2Session | undefined;
  #isClosed = false;

  constructor(addr: string, secureContext: SecureContext) {
    this.#addr = addr;
    this.#secureContext = secureContext;
  }

  /** A connection that waits for its turn counts as connected, so that its node keeps waiting. */
  get isConnected(): boolean {
    return !this.#isClosed && !this.#session?.connecting;
  }

  api<Api>(service: RpcService<Api>): Api {
    const api: Record<string, unknown> = {};
    for (const [name, method] of Object.entries(service.methods))
      api[name] = (requests: AsyncIterable<unknown>) => {
        assert(method.requestStream && method.responseStream, `hollow nodes never call ${name}`);
        return this.#session
          ? exchange(this.#session, method, requests)
          : this.#open(method, requests);
      };
    return api as Api;
  }

  close(): void {
    this.#isClosed = true;
    this.#session?.destroy();
  }

  #connect(): ClientHttp2Session {
    const { hostname: host, port } = new URL(`https://${this.#addr}`);
    const socket = connectTls({
      host,
      port: Number(port),
      secureContext: this.#secureContext,
      servername: ROLE_UNITS.manager,
      ALPNProtocols: ["h2"],
      // The suite has started these managers itself. They do verify the node.
      rejectUnauthorized: false,
    });
    const session = connectHttp2(`https://${ROLE_UNITS.manager}`, {
      createConnection: () => socket,
    });
    // Its stream reports the failure.
    return session.on("error", () => {});
  }

  async *#open(method: Method, requests: AsyncIterable<unknown>): AsyncIterable<unknown> {
    let endTurn: (() => void) | undefined = await handshakeTurn();
    try {
      if (this.#isClosed) return;
      this.#session = this.#connect();
      for await (const response of exchange(this.#session, method, requests)) {
        if (endTurn) established++;
        endTurn?.();
        endTurn = undefined;
        yield response;
      }
    } finally {
      if (endTurn) endTurn();
      else established--;
    }
  }
}
