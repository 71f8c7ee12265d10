import { X509Certificate } from "node:crypto";
import type { ApiServer, TlsOptions } from "../api/index.ts";
import type { OpenPort } from "../api/server.ts";
import type { BaseModules } from "../lib/base-modules.ts";
import { every, type Cancel } from "../lib/clock.ts";
import { messageOf } from "../lib/errors.ts";
import { isHostName } from "../lib/host-name.ts";
import { hostPortText } from "../lib/host-port.ts";
import { loginCertificate, newLoginKey } from "../contract/login-certificate.ts";
import type { StoreView } from "../manager/store/tables.ts";
import { accessAddresses, type ManagerAddress } from "../model/access.ts";
import type { AccessPort, AccessPortReport, RootCa } from "../proto/generated.ts";

/** How often the port is compared with the setting, and a failure is retried. */
const SYNC_MS = 1_000;
const DAY_MS = 86_400_000;
/** The certificate is replaced after a third of this. Users who accept it in a browser are asked again then. */
const LIFETIME_MS = 90 * DAY_MS;

export interface ManagerFacts {
  readonly nodeId: string;
  readonly hostname: string;
  readonly listenHost: string;
  readonly view: StoreView;
  readonly members: readonly ManagerAddress[];
}

export interface AccessPortModules extends BaseModules {
  readonly api: Pick<ApiServer, "listen">;
  /** Undefined unless the node is a manager. */
  readonly manager: () => ManagerFacts | undefined;
}

/**
 * Keeps this node's access port (the TLS port with the API and the dashboard) as `swarm access open` has set it, for as
 * long as the node is a manager.
 */
export class AccessPortReconciler {
  readonly #modules: AccessPortModules;
  readonly #cancel: Cancel;
  #open: { readonly url: string; readonly port: OpenPort; tls: TlsOptions } | undefined;
  /** The certificate, and what it was made from. */
  #issued:
    | { readonly inputs: string; readonly tls: TlsOptions; readonly endsMs: number }
    | undefined;
  #syncing: Promise<AccessPortReport | null> | undefined;
  #failure = "";
  #isStopped = false;

  constructor(modules: AccessPortModules) {
    this.#modules = modules;
    this.#cancel = every(modules.clock, SYNC_MS, () => void this.sync());
  }

  /** Applies the setting now. Null if there is no port to open. Never rejects. */
  sync(): Promise<AccessPortReport | null> {
    this.#syncing ??= this.#sync().finally(() => (this.#syncing = undefined));
    return this.#syncing;
  }

  /** Closes the port for good. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancel();
    await this.#syncing;
    this.#open?.port.close();
    this.#open = undefined;
  }

  async #sync(): Promise<AccessPortReport | null> {
    if (this.#isStopped) return null;
    const { manager, log } = this.#modules;
    const facts = manager();
    const [cluster] = facts?.view.cluster.all() ?? [];
    const { accessPort: setting, rootCa } = cluster ?? {};
    const own =
      facts &&
      setting &&
      accessAddresses(setting.port, facts.members, facts.view.node).get(facts.nodeId);
    const url =
      own && `tcp://${hostPortText({ host: facts.listenHost || "0.0.0.0", port: own.port })}`;
    if (this.#open && this.#open.url !== url) {
      this.#open.port.close();
      this.#open = undefined;
      log.info({}, "the access port is closed");
    }
    if (!own || !url || !rootCa) return null;
    const names = [own.host, facts.hostname, ...setting.names].filter(isHostName);
    const failure = await this.#serve(url, setting, rootCa, names).catch(messageOf);
    if (failure !== "" && failure !== this.#failure)
      log.error({ reason: failure }, "the access port does not work");
    this.#failure = failure;
    return { settingId: setting.id, addr: hostPortText(own), failure };
  }

  /** Returns why clients cannot use the port although it is open, if so. */
  async #serve(
    url: string,
    setting: AccessPort,
    root: RootCa,
    names: readonly string[],
  ): Promise<string> {
    const { api, clock, log } = this.#modules;
    // A certificate with more than its whole lifetime left was made while the clock was ahead. It is not valid yet, so
    // it is replaced.
    const leftMs = (this.#issued?.endsMs ?? 0) - clock.now();
    const period = Math.floor(clock.now() / (LIFETIME_MS / 3));
    const inputs = JSON.stringify([setting.id, root.caCert, names, period]);
    if (this.#issued?.inputs !== inputs || (setting.key === "" && leftMs > LIFETIME_MS)) {
      // Loaded on demand, like the rest of the CA.
      const { certifyServer } = await import("../ca/certify-self.ts");
      const { certificate: cert, key } =
        setting.key === "" ? await certifyServer(root, names, LIFETIME_MS, this.#modules) : setting;
      // A throwaway CA certificate, of which only the name matters. TLS clients offer only certificates of the issuer
      // that the server names, so a Docker client offers its login certificate, which has the same issuer name, and
      // browsers offer none.
      const ca = loginCertificate(newLoginKey(), "");
      const endsMs = Date.parse(new X509Certificate(cert).validTo);
      this.#issued = { inputs, endsMs, tls: { ca, cert, key, isManaged: true } };
    }
    const { tls, endsMs } = this.#issued;
    if (!this.#open) {
      this.#open = { url, tls, port: await api.listen(url, tls) };
      log.info({ url }, "the access port is open");
    }
    if (this.#open.tls !== tls) this.#open.port.renew(tls);
    this.#open.tls = tls;
    return endsMs > clock.now()
      ? ""
      : `its certificate expired at ${new Date(endsMs).toISOString()}`;
  }
}
