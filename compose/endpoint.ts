import { PREDEFINED_NETWORKS } from "../contract/api/host-access.ts";
import type { EndpointSpec, NetworkAttachment } from "../contract/api/service-types.ts";
import type { Port } from "../contract/api/types.ts";
import { ADDRESS_KEYS } from "./fixed-addresses.ts";
import { networkModeOf } from "./keys/host.ts";
import { comparePorts, onAddress, readPortRange, type PortJson, type PortRange } from "./ports.ts";
import type { Place } from "./problems.ts";
import { filled, pick } from "./present.ts";
import { Section } from "./section.ts";
import type { ServiceContext } from "./service-context.ts";

/** The driver option for `interface_name`. */
function interfaceOf(network: Section | undefined): Readonly<Record<string, string>> {
  const name = network?.text("interface_name");
  if (!name) return {};
  if (!/^eth\d+$/.test(name)) return { "com.docker.network.endpoint.ifname": name };
  network?.warn(
    "interface_name",
    "has no effect: the engine numbers the names that begin with eth",
  );
  return {};
}

/** `networks`; a service without any joins the default one of the stack. */
export function networksOf(
  key: string,
  service: Section,
  context: ServiceContext,
): readonly NetworkAttachment[] {
  const value = service.value("networks");
  const names = service.names("networks");
  const sections =
    value?.kind === "mapping" ? service.sections("networks") : new Map<string, Section>();
  const found = (names.length > 0 ? names : ["default"]).flatMap(
    (name): readonly NetworkAttachment[] => {
      const network = context.network(name);
      const section = sections.get(name);
      if (!network) {
        service.error("networks", `${name} is not defined under the top-level networks`);
        return [];
      }
      const aliases = section?.texts("aliases") ?? [];
      const options = { ...interfaceOf(section), ...section?.labels("driver_opts") };
      for (const address of ADDRESS_KEYS)
        if (context.isCompose) section?.value(address);
        else section?.ignore({ [address]: "has no effect outside Compose mode" });
      section?.ignore({
        link_local_ips: "has no effect in a swarm",
        mac_address: "has no effect in a swarm",
        priority: "has no effect in a swarm",
        gw_priority: "has no effect in a swarm",
      });
      section?.finish();
      const isOfNode = PREDEFINED_NETWORKS.includes(network.name);
      return [
        {
          Target: network.name,
          ...filled(
            "Aliases",
            isOfNode ? aliases : [...aliases, ...context.otherNamesOf(key), key],
          ),
          ...(Object.keys(options).length > 0 && { DriverOpts: options }),
        },
      ];
    },
  );
  return found.toSorted((a, b) => ((a.Target ?? "") < (b.Target ?? "") ? -1 : 1));
}

function isOnlyInternal(service: Section, context: ServiceContext): boolean {
  if (networkModeOf(service) !== "") return false;
  const names = service.names("networks");
  return (names.length > 0 ? names : ["default"]).every(
    (name) => context.network(name)?.create["Internal"],
  );
}

/** `ports` and `deploy.endpoint_mode`. */
export function endpointOf(
  service: Section,
  deploy: Section,
  context: ServiceContext,
): EndpointSpec {
  const { problems } = context;
  const ports = service.list("ports").flatMap((item): readonly PortJson[] => {
    if (item.kind === "list") return [];
    if (item.kind === "mapping")
      return longPort(new Section(item, `${service.path}.ports`, problems), context);
    let range: PortRange;
    let address: Pick<PortJson, "HostAddresses">;
    try {
      range = readPortRange(item.text);
      address = onAddress(range.address);
    } catch (error) {
      problems.error(item.at, (error as Error).message);
      return [];
    }
    return portsIn(range, item.at, context).map((port) => ({ ...port, ...address }));
  });
  if (context.isCompose && ports.length > 0 && isOnlyInternal(service, context))
    service.error(
      "ports",
      "all networks of the service are internal, so Compose publishes nothing, but a swarm would open the ports and give it a way out: remove ports, or add a network that is not internal",
      "conflicting-options",
    );
  const mode = deploy.word("endpoint_mode", ["vip", "dnsrr"]);
  // A published port that is listed twice counts once.
  const unique = new Map(ports.map((one) => [one.PublishedPort ? portKey(one) : one, one]));
  return {
    ...pick("Mode", mode),
    ...filled("Ports", [...unique.values()].toSorted(comparePorts) as readonly Port[]),
  };
}

function portKey({ HostAddresses, PublishedPort, TargetPort, Protocol = "tcp" }: PortJson): string {
  return `${HostAddresses?.join() ?? "0.0.0.0"} ${PublishedPort}:${TargetPort}/${Protocol}`;
}

function portsIn(
  { count, portAt }: PortRange,
  at: Place,
  { budget }: ServiceContext,
): readonly PortJson[] {
  budget.spend(count, 0, at);
  return Array.from({ length: count }, (_, index) => portAt(index));
}

function longPort(section: Section, context: ServiceContext): readonly PortJson[] {
  const target = section.count("target");
  const mode = section.word("mode", ["ingress", "host"]);
  const protocol = section.text("protocol");
  const address = section.parsed("host_ip", onAddress);
  section.ignore({
    name: "has no effect in a swarm",
    app_protocol: "has no effect in a swarm",
  });
  const range = section.parsed("published", (text) => readPortRange(`${text}:${target ?? 1}`));
  section.finish();
  if (target === undefined) {
    section.error("target", "the port in the container is missing");
    return [];
  }
  const ports = range ? portsIn(range, section.at, context) : [{ TargetPort: target }];
  context.budget.spend(0, ports.length * (protocol?.length ?? 0), section.at);
  return ports.map(({ PublishedPort }) => ({
    ...pick("Protocol", protocol),
    TargetPort: target,
    ...pick("PublishedPort", PublishedPort),
    ...pick("PublishMode", mode),
    ...address,
  }));
}
