/** Docker's spec has no field for the addresses of a published port. They are in a label for each port. */
import { invalid } from "../../lib/errors.ts";
import { isWildcard } from "../../lib/host-address.ts";
import type { ServiceSpec } from "./service-types.ts";
import type { Port } from "./types.ts";

/** The beginning of these labels. */
export const PORT_LABEL_PREFIX = "skep.publish.";

/** `skep.publish.8080/tcp`, or `skep.publish.target.80/tcp` for a port whose number the swarm chooses. */
export function portLabel({ PublishedPort = 0, TargetPort = 0, Protocol = "tcp" }: Port): string {
  const number = PublishedPort === 0 ? `target.${TargetPort}` : PublishedPort;
  return `${PORT_LABEL_PREFIX}${number}/${Protocol.toLowerCase()}`;
}

/** The addresses in the value of a label; none if one of them stands for all. */
export function labelledAddresses(value: string): readonly string[] {
  const addresses = [...new Set(value.split(",").map((word) => word.trim()))];
  return addresses.some(isWildcard) ? [] : addresses;
}

function portKey(port: Port): string {
  return `${portLabel(port)} ${port.TargetPort} ${port.PublishMode ?? "ingress"}`;
}

/** Joins ports that differ in their addresses only, as `127.0.0.1:8080:80` and `[::1]:8080:80` do. */
export function joinAddresses(ports: readonly Port[]): readonly Port[] {
  const joined = new Map<string | number, Port>();
  const addresses = new Map<string | number, string[]>();
  for (const [at, port] of ports.entries()) {
    const key = port.HostAddresses ? portKey(port) : at;
    const HostAddresses = addresses.get(key) ?? [];
    for (const address of port.HostAddresses ?? []) HostAddresses.push(address);
    addresses.set(key, HostAddresses);
    joined.set(key, port.HostAddresses ? { ...port, HostAddresses } : port);
  }
  return [...joined.values()];
}

/** Moves the addresses of the spec's ports to labels, as the API expects them. Throws `invalid` if they disagree. */
export function withPortLabels(spec: ServiceSpec): ServiceSpec {
  const given = spec.EndpointSpec?.Ports ?? [];
  if (!given.some(({ HostAddresses }) => HostAddresses)) return spec;
  const ports = joinAddresses(given);
  const values = new Map<string, string>();
  for (const port of ports) {
    const label = portLabel(port);
    const own = port.HostAddresses && labelledAddresses(port.HostAddresses.join(",")).join(",");
    const value = own ?? spec.Labels?.[label] ?? "";
    if ((values.get(label) ?? spec.Labels?.[label] ?? value) !== value)
      throw invalid(
        `port ${label.slice(PORT_LABEL_PREFIX.length)} is published twice, on different addresses: ` +
          "give each its own published port",
      );
    values.set(label, value);
  }
  const labels = Object.fromEntries([...values].filter(([, value]) => value !== ""));
  const Ports = ports.map(({ HostAddresses: _addresses, ...port }) => port);
  return {
    ...spec,
    Labels: { ...spec.Labels, ...labels },
    EndpointSpec: { ...spec.EndpointSpec, Ports },
  };
}

/** The reverse of {@link withPortLabels}, for editing the ports. */
export function withPortAddresses(spec: ServiceSpec): ServiceSpec {
  const labels = spec.Labels ?? {};
  const ports = spec.EndpointSpec?.Ports ?? [];
  const used = new Set(ports.map(portLabel).filter((label) => label in labels));
  if (used.size === 0) return spec;
  const Ports = ports.map((port): Port => {
    const value = labels[portLabel(port)];
    return value === undefined ? port : { ...port, HostAddresses: value.split(",") };
  });
  return {
    ...spec,
    Labels: Object.fromEntries(Object.entries(labels).filter(([label]) => !used.has(label))),
    EndpointSpec: { ...spec.EndpointSpec, Ports },
  };
}
