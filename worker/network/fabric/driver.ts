import type { BaseModules } from "../../../lib/base-modules.ts";
import { sleep } from "../../../lib/clock.ts";
import { invalid, messageOf, SwarmError, unavailable } from "../../../lib/errors.ts";
import { Limit } from "../../../lib/limit.ts";
import type { TaskInterface } from "../../runtime/runtime.ts";
import { macOf } from "../kernel/names.ts";
import { readEndpoint, staticRoutes, type DriverRequest } from "./driver-requests.ts";
import type { Endpoint, Endpoints } from "./endpoints.ts";
import type { KnownOverlays } from "./known-overlays.ts";
import { isNamespace, type FabricNamespace } from "./namespace.ts";
import { enterNetwork, runScript, withInput } from "./run-script.ts";
import {
  enableIpv6,
  fabricSide,
  ingressSide,
  ipv4Lines,
  ipv6Lines,
  linkName,
  namesSide,
} from "./task-commands.ts";
import { interfaceOn, type TaskAddresses } from "./task-interface.ts";

const SCRIPTS_MAX = 16;
/** Maximum wait for the engine to create a container's namespace or interface, milliseconds. */
export const ENGINE_MAX_MS = 120_000;
/** Time between two checks for the namespace: the container's program may start soon after it exists. */
const NAMESPACE_CHECK_MS = 2;
const INTERFACE_CHECK_MAX_MS = 250;
const INGRESS_DEVICE = "ingress";
/** Default routes with a greater metric than those of the engine are used only if it has set none. */
const METRIC_MIN = 2_048;
/** Characters of an endpoint's id in the names of its links. */
const ID_CHARS = 12;
const NEVER = new AbortController().signal;

export interface DriverModules extends Pick<BaseModules, "clock" | "log"> {
  readonly fabric: FabricNamespace;
  readonly overlays: KnownOverlays;
  readonly endpoints: Endpoints;
  readonly onEngine: () => void;
}

/** The interfaces that one endpoint gives its container. */
interface Joining {
  readonly endpoint: Endpoint;
  readonly overlay: TaskInterface | undefined;
  readonly ingress: TaskInterface | undefined;
}

/** A link as `ip -json address` prints it. */
interface ShownLink {
  readonly ifindex: number;
  readonly ifname?: string;
  readonly address?: string;
}

/**
 * The Docker Engine's network driver for overlays: it connects containers with the fabric (the network namespace with
 * the node's overlays). It gives the engine no gateway, so that the engine provides external access and host-mode ports
 * itself, through `docker_gwbridge`.
 */
export class Driver {
  readonly #modules: DriverModules;
  readonly #scripts = new Limit(SCRIPTS_MAX);
  /** The last pending change of each container's DNS rules, by sandbox. */
  readonly #naming = new Map<string, Promise<unknown>>();
  /** Pending setup work for containers that have joined. */
  readonly #finishing = new Set<Promise<void>>();

  constructor(modules: DriverModules) {
    this.#modules = modules;
  }

  /** Completes the connections that an earlier process has begun. */
  resume(): void {
    const { endpoints, fabric } = this.#modules;
    for (const endpoint of endpoints.all.filter(
      ({ isPending, sandbox }) => isPending && sandbox !== "",
    ))
      this.#complete(endpoint, async () => {
        const joining = this.#joiningOf(endpoint);
        if (joining.ingress) await fabric.deleteLinks([linkOf(endpoint.id, joining.ingress)]);
        await this.#finish(joining, false);
      });
  }

  /** Deletes the endpoints that the engine has forgotten. Call it every {@link ENGINE_MAX_MS}. */
  async sweep(): Promise<void> {
    const hasContainer = ({ sandbox }: Endpoint): boolean => sandbox !== "" && isNamespace(sandbox);
    for (const { id } of this.#modules.endpoints.abandoned(hasContainer)) await this.#delete(id);
  }

  /** Resolves when the containers that have joined so far are connected completely. */
  async settled(): Promise<void> {
    await Promise.all(this.#finishing);
  }

  /** Handles a call from the engine; undefined if the driver does not implement it. */
  async answer(call: string, request: DriverRequest): Promise<object | undefined> {
    const { endpoints, onEngine } = this.#modules;
    const id = request.EndpointID ?? "";
    switch (call.replace(/^NetworkDriver\./, "")) {
      case "Plugin.Activate":
        onEngine();
        return { Implements: ["NetworkDriver"] };
      case "GetCapabilities":
        return { Scope: "local", ConnectivityScope: "global" };
      case "CreateEndpoint":
        endpoints.put(readEndpoint(request));
        return {};
      case "Join":
        return this.#join(id, request.SandboxKey ?? "");
      case "Leave":
        await this.#leave(id);
        return {};
      case "DeleteEndpoint":
        await this.#delete(id);
        return {};
      case "EndpointOperInfo":
        return { Value: {} };
      case "CreateNetwork":
      case "DeleteNetwork":
      case "DiscoverNew":
      case "DiscoverDelete":
      case "ProgramExternalConnectivity":
      case "RevokeExternalConnectivity":
        return {};
      default:
        return undefined;
    }
  }

  async #delete(id: string): Promise<void> {
    const { endpoints, fabric } = this.#modules;
    await fabric.deleteLinks(endpoints.get(id)?.links ?? []);
    endpoints.delete(id);
  }

  async #join(id: string, sandbox: string): Promise<object> {
    const { endpoints, fabric } = this.#modules;
    const created = endpoints.get(id);
    if (!created || !/^[\w/.-]+$/.test(sandbox))
      throw invalid(
        "the endpoint or its container's namespace is unknown: start the container again",
      );
    // The engine repeats a call that an earlier process has not answered.
    await fabric.deleteLinks(created.links);
    const { overlay, ingress } = this.#joiningOf(created);
    const links = [overlay, ingress].flatMap((joined) => (joined ? linkOf(id, joined) : []));
    // Engines before 28 create the namespace only after this call, and have no option for the interface's name.
    const isOpen = isNamespace(sandbox);
    const device = (isOpen && created.device) || "";
    const endpoint = { ...created, sandbox, links, device, isPending: true };
    endpoints.put(endpoint);
    const joining = { endpoint, overlay, ingress };
    const peer = `sc${id.slice(0, ID_CHARS)}`;
    const plugged =
      overlay &&
      (device
        ? this.#plugNamed(endpoint, overlay, device)
        : this.#plug(id, overlay, `name ${peer} netns ${process.pid}`, created.mac));
    const entered = isOpen ? this.#enter(joining, [4, 6]) : undefined;
    await Promise.all([plugged, entered]);
    this.#complete(endpoint, () => this.#finish(joining, entered !== undefined));
    if (!overlay || device) return {};
    return {
      InterfaceName: { SrcName: peer, DstPrefix: "eth" },
      StaticRoutes: staticRoutes(overlay),
    };
  }

  /** Does the rest of a container's connection after `Join` has been answered. */
  #complete(endpoint: Endpoint, finish: () => Promise<void>): void {
    const { endpoints, log } = this.#modules;
    const work = async (): Promise<void> => {
      try {
        await finish();
        if (this.#hasJoined(endpoint)) endpoints.put({ ...endpoint, isPending: false });
      } catch (error) {
        const fields = { address: endpoint.address, reason: messageOf(error) };
        if (this.#hasJoined(endpoint))
          log.error(fields, "a container could not be connected completely");
      }
    };
    const finished: Promise<void> = work().then(() => void this.#finishing.delete(finished));
    this.#finishing.add(finished);
  }

  #joiningOf(endpoint: Endpoint): Joining {
    const own = this.#interfaceOf(endpoint);
    const ingress = endpoint.ingress ? this.#interfaceOf(endpoint.ingress) : own.ingress && own;
    return { endpoint, overlay: own.ingress ? undefined : own, ingress };
  }

  /** Throws `unavailable` if no overlay here has the address. */
  #interfaceOf({ address, ipv6, udpPorts = [] }: TaskAddresses): TaskInterface {
    const { overlays, fabric } = this.#modules;
    const place = overlays.placeOf(address);
    if (!place)
      throw unavailable(
        `no overlay of this node has the address ${address}: check that swarmd runs, then run "swarm network doctor"`,
      );
    // The engine does not know the IPv6 addresses in additional subnets.
    const known = ipv6 || (overlays.directory.taskAt(address)?.ipv6 ?? "");
    return interfaceOn(place, { address, ipv6: known, udpPorts }, fabric.file);
  }

  /** Creates a link from the fabric; `peer` gives the name and namespace of its other end. */
  async #plug(id: string, joined: TaskInterface, peer: string, mac = ""): Promise<void> {
    const { mtu, gateway, address } = joined;
    const link = linkOf(id, joined);
    // An interface that is created with its MAC address keeps it; udev would replace a random one.
    const other = `${peer} mtu ${mtu} address ${mac || macOf(address)}`;
    const add = `link add ${link} mtu ${mtu} address ${macOf(gateway)} type veth peer ${other}`;
    await this.#run(
      this.#modules.fabric.enter,
      withInput("ip -batch -", [add, ...fabricSide(link, joined)]),
    );
  }

  /** The engine accepts only a name prefix from a plugin, so the driver sets up a named interface itself. */
  async #plugNamed(
    { id, sandbox, mac }: Endpoint,
    joined: TaskInterface,
    device: string,
  ): Promise<void> {
    await this.#plug(id, joined, `name ${device} netns ${sandbox}`, mac);
    const lines = [...ipv4Lines(device, joined), ...ipv6Lines(device, joined)];
    const script = [...(joined.ipv6 ? [enableIpv6(device)] : []), withInput("ip -batch -", lines)];
    await this.#run(enterNetwork(sandbox), script.join("\n"));
  }

  /** Sets up what the container's program needs as soon as it starts. */
  async #enter(
    { endpoint: { id, sandbox }, overlay, ingress }: Joining,
    versions: readonly (4 | 6)[],
  ): Promise<void> {
    const publish = async (joined: TaskInterface): Promise<void> => {
      await this.#plug(id, joined, `name ${INGRESS_DEVICE} netns ${sandbox}`);
      const sides = versions.map((version) => ingressSide(INGRESS_DEVICE, joined, version));
      await this.#run(enterNetwork(sandbox), sides.join("\n"));
    };
    await Promise.all([overlay && this.#leadNames(sandbox), ingress && publish(ingress)]);
  }

  /** Runs the steps that must follow the engine, which disables IPv6 when it sets up a namespace or an interface. */
  async #finish(joining: Joining, hasEntered: boolean): Promise<void> {
    const { endpoint, overlay, ingress } = joining;
    const inside = enterNetwork(endpoint.sandbox);
    if (!hasEntered) {
      await this.#until(endpoint, NAMESPACE_CHECK_MS, () => isNamespace(endpoint.sandbox));
      await this.#enter(joining, [4]);
    }
    // If the namespace existed at `Join`, the engine disables IPv6 only on its own interfaces.
    const late = hasEntered ? undefined : ingress;
    if (!overlay?.ipv6 && !late?.ipv6) return;
    const mac = overlay && (endpoint.mac.toLowerCase() || macOf(overlay.address));
    const isEngines = ({ ifname, address }: ShownLink): boolean =>
      mac ? address === mac : ifname !== undefined && ifname !== INGRESS_DEVICE;
    const findLink = async (): Promise<ShownLink | undefined> => {
      const shown = await this.#run(inside, "ip -json link show up type veth");
      return (JSON.parse(shown || "[]") as readonly ShownLink[]).find(isEngines);
    };
    const link = await this.#until(endpoint, INTERFACE_CHECK_MAX_MS, findLink);
    const scripts = [
      late && ingressSide(INGRESS_DEVICE, late, 6),
      overlay && ipv6Side(overlay, link),
    ];
    await this.#run(inside, scripts.filter(Boolean).join("\n"));
  }

  async #leave(id: string): Promise<void> {
    const { endpoints, log } = this.#modules;
    const endpoint = endpoints.get(id);
    if (!endpoint || endpoint.sandbox === "") return;
    const wasFirst = this.#firstOverlay(endpoint.sandbox)?.address === endpoint.address;
    endpoints.put({ ...endpoint, sandbox: "" });
    if (!wasFirst || !isNamespace(endpoint.sandbox)) return;
    try {
      await this.#leadNames(endpoint.sandbox);
    } catch (err) {
      // It also fails if the container has ended meanwhile.
      if (isNamespace(endpoint.sandbox))
        log.warn({ err, endpoint: id }, "a container's DNS queries could not be redirected");
    }
  }

  /** Routes a container's DNS queries through its first overlay, determined after earlier changes have finished. */
  async #leadNames(sandbox: string): Promise<void> {
    const lead = (): Promise<string> =>
      this.#run(enterNetwork(sandbox), namesSide(this.#firstOverlay(sandbox)));
    const led = this.#naming.get(sandbox)?.then(lead, lead) ?? lead();
    this.#naming.set(sandbox, led);
    try {
      await led;
    } finally {
      if (this.#naming.get(sandbox) === led) this.#naming.delete(sandbox);
    }
  }

  #firstOverlay(sandbox: string): TaskInterface | undefined {
    const { endpoints, overlays } = this.#modules;
    const first = endpoints
      .inSandbox(sandbox)
      .find(({ address }) => overlays.placeOf(address)?.network.ingress === false);
    return first && this.#interfaceOf(first);
  }

  /** Polls `find` until it returns a value. Throws when the endpoint has left, or after a timeout. */
  async #until<T>(
    endpoint: Endpoint,
    pauseMaxMs: number,
    find: () => T | undefined | Promise<T | undefined>,
  ): Promise<T> {
    const { clock } = this.#modules;
    const lateMs = clock.monotonic() + ENGINE_MAX_MS;
    for (
      let pauseMs = pauseMaxMs / 8;
      this.#hasJoined(endpoint) && clock.monotonic() < lateMs;
      pauseMs *= 2
    ) {
      const found = await find();
      if (found) return found;
      await sleep(clock, Math.min(pauseMs, pauseMaxMs), NEVER);
    }
    throw new SwarmError("deadline", "the Docker Engine has not set up the container's network");
  }

  #hasJoined({ id, sandbox }: Endpoint): boolean {
    return this.#modules.endpoints.get(id)?.sandbox === sandbox;
  }

  #run(enter: readonly string[], script: string): Promise<string> {
    return this.#scripts.run(() => runScript(enter, script), NEVER);
  }
}

function linkOf(endpointId: string, joined: TaskInterface): string {
  return linkName(joined, `${endpointId.slice(0, ID_CHARS)}${joined.ingress ? "i" : ""}`);
}

/** The IPv6 setup that the engine omits: the address in an additional subnet, and the route out via the fabric. */
function ipv6Side(joined: TaskInterface, { ifname: device = "", ifindex }: ShownLink): string {
  const { ipv6, furtherGateway, isInternal } = joined;
  if (!ipv6) return "";
  const wayOut = `route replace default via ${ipv6.gateway} dev ${device} onlink metric ${METRIC_MIN + ifindex}`;
  const lines = [
    ...(furtherGateway === undefined ? [] : ipv6Lines(device, joined)),
    ...(isInternal ? [] : [wayOut]),
  ];
  return `${enableIpv6(device)}\n${withInput("ip -batch -", lines)}`;
}
