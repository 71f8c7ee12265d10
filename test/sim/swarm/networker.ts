import type { SeededRandom } from "../../../lib/random.ts";
import type { Call } from "../../../proto/call.ts";
import { make } from "../../../proto/codec.ts";
import {
  EndpointSpecMode,
  PublishMode,
  ReadConsistency,
  UpdateServiceRequestRollback,
  type ControlApi,
  type EndpointSpec,
  type NetworkSpec,
} from "../../../proto/generated.ts";
import { Person } from "./person.ts";
import type { UserRequest, RequestModules } from "./request.ts";

/** Mean pause between two actions, µs. */
const PAUSE_US = 1_500_000;

/** Names for networks; few, so that they are reused. */
const NETWORKS = ["o0", "o1", "o2", "o3"];

/** A small address pool: it has room for three networks, apart from a range that a worker uses. */
export const SMALL_POOL = { defaultAddressPool: ["10.0.0.0/25"], subnetSize: 27 };

const EVERYTHING = { filter: null, page: null, consistency: ReadConsistency.LOCAL } as const;

/** A user who connects services to several networks at once, some of which are far too small. */
export class Networker extends Person {
  constructor(random: SeededRandom, modules: RequestModules) {
    super(PAUSE_US, random, modules);
  }

  protected draw(): UserRequest {
    const at = this.random.int(10);
    const name = this.#any(NETWORKS);
    if (at < 3) return (api, call) => api.createNetwork({ spec: this.#network(name) }, call);
    if (at < 4) return (api, call) => api.removeNetwork({ ref: name, running: null }, call);
    return (api, call) => this.#connect(api, call);
  }

  #any<T>(items: readonly T[]): T {
    return items[this.random.int(items.length)]!;
  }

  #network(name: string): NetworkSpec {
    const at = NETWORKS.indexOf(name);
    const subnets = this.#any([
      [],
      [`10.9.${at}.0/29`],
      [`10.9.${at}.0/28`],
      [`10.9.${at}.0/29`, `10.9.${at}.64/29`],
    ]);
    const configs = subnets.map((subnet) => make("IpamConfig", { subnet }));
    return make("NetworkSpec", {
      annotations: make("Annotations", { name }),
      ipam: configs.length > 0 ? make("IpamOptions", { configs }) : null,
    });
  }

  #endpoint(): EndpointSpec | null {
    const port = make("PortConfig", { targetPort: 80, publishMode: PublishMode.INGRESS });
    return this.#any([
      null,
      make("EndpointSpec", { mode: EndpointSpecMode.DNSRR }),
      make("EndpointSpec", { ports: [port] }),
    ]);
  }

  /** Changes the networks of a service, and possibly its endpoint mode. */
  async #connect(api: ControlApi, call: Call): Promise<void> {
    const { services } = await api.listServices(EVERYTHING, call);
    const { networks } = await api.listNetworks(EVERYTHING, call);
    const service = services[this.random.int(Math.max(1, services.length))];
    if (!service?.spec?.task) return;
    const { id, meta, spec } = service;
    const targets = networks
      .filter((network) => NETWORKS.includes(network.spec?.annotations?.name ?? ""))
      .filter(() => this.random.int(2) === 0)
      .map((network) => make("NetworkAttachmentConfig", { target: network.id }));
    const endpoint = this.random.int(2) === 0 ? this.#endpoint() : spec.endpoint;
    const wanted = { ...spec, endpoint, task: { ...spec.task!, networks: targets } };
    const request = { id, version: meta?.version ?? null, spec: wanted };
    const rollback = UpdateServiceRequestRollback.NONE;
    await api.updateService(
      {
        ...request,
        rollback,
        registryAuthFromPrevious: false,
        rollbackTo: 0,
        rollbackWithoutRunTo: 0,
        startAgain: false,
        retry: false,
      },
      call,
    );
  }
}
