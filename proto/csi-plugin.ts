import { credentials } from "@grpc/grpc-js";
import { isSwarmError, SwarmError, unavailable } from "../lib/errors.ts";
import type { Call, Caller } from "./call.ts";
import {
  CsiIdentityService,
  CsiPluginCapabilityServiceType as Capability,
  type CsiIdentityApi,
} from "./generated.ts";
import type { RpcService } from "./method.ts";
import { RpcConnection } from "./rpc-client.ts";

/** Maximum duration of any call to a plugin; callers may set shorter limits. */
const CALL_DEADLINE_MS = 60_000;
/** Shorter secrets are not redacted in a plugin's messages, because they may be part of any word. */
const SECRET_CHARS_MIN = 4;
/** Plugins do not identify callers. */
const NOBODY: Caller = { nodeId: "", role: "none", clusterId: "", addr: "" };

export interface CsiPluginOptions {
  /** The plugin's name in the swarm: the driver of its volumes. */
  readonly name: string;
  /** `unix:///path` of its socket. */
  readonly endpoint: string;
}

export interface CsiIdentity {
  readonly hasController: boolean;
  /** Whether some nodes cannot reach some volumes. */
  readonly hasTopology: boolean;
}

/** The secrets in a request, which must not appear in any message about it. */
export type CsiSecrets = Readonly<Record<string, string>>;

const NO_SECRETS: CsiSecrets = {};

function withoutSecrets(text: string, secrets: CsiSecrets): string {
  const hidden = Object.values(secrets).filter((secret) => secret.length >= SECRET_CHARS_MIN);
  return hidden.reduce((shown, secret) => shown.replaceAll(secret, "***"), text);
}

/**
 * A CSI plugin (CSI 1.x) on a unix socket of this host. It may disappear and come back at any time. Its state is
 * not kept, except for the results of {@link remember}, which are dropped when it disappears.
 */
export class CsiPlugin {
  readonly name: string;
  readonly #connection: RpcConnection;
  /** Results of {@link remember} since the plugin last disappeared. */
  readonly #known = new Map<string, unknown>();

  constructor({ name, endpoint }: CsiPluginOptions, { now }: { readonly now: () => number }) {
    this.name = name;
    this.#connection = new RpcConnection({
      addr: endpoint,
      credentials: credentials.createInsecure(),
      serverName: "localhost",
      deadlineMs: CALL_DEADLINE_MS,
      // No pings: servers treat unsolicited pings as an attack, and a closed socket is noticed anyway.
      keepaliveMs: 0,
      now,
    });
  }

  /**
   * Calls one of the plugin's services. Errors name the plugin and contain no secrets. `details.sent` is "no" if
   * the plugin was not reached. The codes are those of the plugin's gRPC status: `unavailable` and `aborted`
   * (another call for the volume is in progress) are temporary; the others need action.
   */
  async call<Api, T>(
    service: RpcService<Api>,
    ask: (api: Api, call: Call) => Promise<T>,
    secrets: CsiSecrets,
    signal: AbortSignal,
  ): Promise<T> {
    try {
      return await ask(this.#connection.api(service), { caller: NOBODY, signal });
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
      if (error.code === "unavailable") this.#known.clear();
      // The cause is omitted: it may contain secrets that were removed from the message.
      const { code, details } = error;
      const message = `${this.name}: ${withoutSecrets(error.message, secrets)}`;
      throw new SwarmError(code, message, { details });
    }
  }

  /** Caches the result of `ask` until the plugin disappears. */
  async remember<T>(what: string, ask: () => Promise<T>): Promise<T> {
    const known = this.#known.get(what);
    if (known !== undefined) return known as T;
    const found = await ask();
    this.#known.set(what, found);
    return found;
  }

  /** The plugin's identity and capabilities. Throws `unavailable` while it is not ready. */
  identity(signal: AbortSignal): Promise<CsiIdentity> {
    return this.remember("identity", () =>
      this.call(CsiIdentityService, (api, call) => this.#identify(api, call), NO_SECRETS, signal),
    );
  }

  /** Cancels all calls. */
  close(): void {
    this.#connection.close();
  }

  async #identify(api: CsiIdentityApi, call: Call): Promise<CsiIdentity> {
    const { ready } = await api.probe({}, call);
    if (ready && !ready.value) throw unavailable("the plugin is not ready yet");
    await api.getPluginInfo({}, call); // every plugin has to answer it
    const { capabilities } = await api.getPluginCapabilities({}, call);
    const has = (type: Capability): boolean =>
      capabilities.some((one) => one.type === "service" && one.service.type === type);
    return {
      hasController: has(Capability.CONTROLLER_SERVICE),
      hasTopology: has(Capability.VOLUME_ACCESSIBILITY_CONSTRAINTS),
    };
  }
}
