import type { EndpointSpec, NetworkAttachment } from "../lib/docker-api/service-types.ts";
import type { Port } from "../lib/docker-api/types.ts";
import { comparePorts, onAddress, parsePort, type PortJson } from "./ports.ts";
import { filled, pick } from "./present.ts";
import { Section } from "./section.ts";
import type { ServiceContext } from "./service-context.ts";

/** `networks`; a service without any joins the default one of the stack. */
export function networksOf(
  key: string,
  service: Section,
  context: ServiceContext,
): readonly NetworkAttachment[] {
  const value = service.value("networks");
  const names: readonly string[] =
    value?.kind === "mapping" ? [...value.entries.keys()] : service.texts("networks");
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
      const options = section?.labels("driver_opts") ?? {};
      section?.ignore({
        ipv4_address: "has no effect in a swarm: tasks get addresses by themselves",
        ipv6_address: "has no effect in a swarm: tasks get addresses by themselves",
        link_local_ips: "has no effect in a swarm",
        mac_address: "has no effect in a swarm",
        priority: "has no effect in a swarm",
        gw_priority: "has no effect in a swarm",
        interface_name: "has no effect in a swarm",
      });
      section?.finish();
      const isOfNode = ["host", "bridge", "none"].includes(network.name);
      return [
        {
          Target: network.name,
          ...filled("Aliases", isOfNode ? aliases : [...aliases, key]),
          ...(Object.keys(options).length > 0 && { DriverOpts: options }),
        },
      ];
    },
  );
  return found.toSorted((a, b) => ((a.Target ?? "") < (b.Target ?? "") ? -1 : 1));
}

/** `ports` and `deploy.endpoint_mode`. */
export function endpointOf(
  service: Section,
  deploy: Section,
  { problems }: ServiceContext,
): EndpointSpec {
  const ports = service.list("ports").flatMap((item): readonly PortJson[] => {
    if (item.kind === "list") return [];
    if (item.kind === "mapping")
      return longPort(new Section(item, `${service.path}.ports`, problems));
    try {
      const { ports: found, address } = parsePort(item.text);
      return found.map((port) => ({ ...port, ...onAddress(address) }));
    } catch (error) {
      problems.error(item.at, (error as Error).message);
      return [];
    }
  });
  const mode = deploy.word("endpoint_mode", ["vip", "dnsrr"]);
  return {
    ...pick("Mode", mode),
    ...filled("Ports", ports.toSorted(comparePorts) as readonly Port[]),
  };
}

function longPort(section: Section): readonly PortJson[] {
  const target = section.count("target");
  const mode = section.word("mode", ["ingress", "host"]);
  const protocol = section.text("protocol");
  const address = section.parsed("host_ip", onAddress);
  section.ignore({
    name: "has no effect in a swarm",
    app_protocol: "has no effect in a swarm",
  });
  const range = section.parsed("published", (text) => parsePort(`${text}:${target ?? 1}`).ports);
  section.finish();
  if (target === undefined) {
    section.error("target", "the port in the container is missing");
    return [];
  }
  return (range ?? [{ TargetPort: target } as PortJson]).map(({ PublishedPort }) => ({
    ...pick("Protocol", protocol),
    TargetPort: target,
    ...pick("PublishedPort", PublishedPort),
    ...pick("PublishMode", mode),
    ...address,
  }));
}
