import { labelledAddresses, PORT_LABEL_PREFIX, portLabel } from "../../contract/api/port-labels.ts";
import { isRestricted } from "../../model/restricted-ports.ts";
import { make } from "../../proto/codec.ts";
import {
  EndpointSpecMode,
  PortProtocol,
  PublishMode,
  type Endpoint,
  type EndpointSpec,
  type PortConfig,
} from "../../proto/generated.ts";
import type { JsonObject } from "../json-object.ts";
import { badRequest } from "../request-error.ts";
import { some, type Docker } from "./common.ts";
import { Names } from "./names.ts";

/** Maximum number of labels that an error suggests. */
const LABELS_NAMED = 3;

const MODES = new Names<EndpointSpecMode>("resolution mode", {
  vip: EndpointSpecMode.VIP,
  dnsrr: EndpointSpecMode.DNSRR,
});
const PROTOCOLS = new Names<PortProtocol>("protocol", {
  tcp: PortProtocol.TCP,
  udp: PortProtocol.UDP,
  sctp: PortProtocol.SCTP,
});
const PUBLISH_MODES = new Names<PublishMode>("publish mode", {
  ingress: PublishMode.INGRESS,
  host: PublishMode.HOST,
});

export function portJson(port: PortConfig): Docker.Port {
  return Object.assign(wantedPortJson(port), { HostAddresses: some(port.hostAddresses) });
}

/** One port of a spec. Its host addresses are left out, because they are shown in the service's labels. */
function wantedPortJson(port: PortConfig): Docker.Port {
  return {
    Name: some(port.name),
    Protocol: PROTOCOLS.word(port.protocol),
    TargetPort: some(port.targetPort),
    PublishedPort: some(port.publishedPort),
    PublishMode: PUBLISH_MODES.word(port.publishMode),
  };
}

function labelOf({ publishedPort, targetPort, protocol }: PortConfig): string {
  const Protocol = PROTOCOLS.word(protocol);
  return portLabel({ PublishedPort: publishedPort, TargetPort: targetPort, Protocol });
}

/**
 * `others` and a label with the host addresses of each port that has some. Ports can be thousands, whose labels are
 * slow to copy, so they are added last.
 */
export function labelsWithPorts(others: Docker.Labels, spec: EndpointSpec | null): Docker.Labels {
  const ports = spec?.ports.filter(isRestricted) ?? [];
  if (ports.length === 0) return others;
  const labels = { ...others };
  for (const port of ports) labels[labelOf(port)] = port.hostAddresses.join(",");
  return labels;
}

/** Gives the ports the addresses in their labels. Throws 400 for a label that belongs to no port. */
export function withAddresses(
  spec: EndpointSpec | null,
  labels: Docker.Labels,
): EndpointSpec | null {
  const given = Object.keys(labels).filter((label) => label.startsWith(PORT_LABEL_PREFIX));
  if (given.length === 0) return spec;
  const ofPorts = spec?.ports.map(labelOf) ?? [];
  const known = new Set(ofPorts);
  const stray = given.find((label) => !known.has(label));
  if (stray !== undefined) {
    const named = [...known].slice(0, LABELS_NAMED);
    const others = named.length > 0 ? `, or use ${named.join(" or ")}` : "";
    throw badRequest(
      `label "${stray}" names no published port of the service: remove it${others}`,
      { reason: "no-effect", field: stray },
    );
  }
  // Most ports of a service have the same addresses.
  const parsed = new Map<string, readonly string[]>();
  const ports = spec?.ports.map((port, at) => {
    const value = labels[ofPorts[at] ?? ""];
    if (value === undefined) return port;
    const hostAddresses = parsed.get(value) ?? labelledAddresses(value);
    parsed.set(value, hostAddresses);
    return { ...port, hostAddresses };
  });
  return spec && ports ? { ...spec, ports } : null;
}

function readPort(json: JsonObject): PortConfig {
  if (json.has("HostAddresses"))
    throw badRequest(
      `HostAddresses of a port is read-only: use a label ${PORT_LABEL_PREFIX}PORT/PROTOCOL`,
    );
  return make("PortConfig", {
    name: json.text("Name"),
    protocol: PROTOCOLS.parse(json.text("Protocol").toLowerCase(), PortProtocol.TCP),
    targetPort: json.unsigned("TargetPort"),
    publishedPort: json.unsigned("PublishedPort"),
    publishMode: PUBLISH_MODES.parse(json.text("PublishMode").toLowerCase(), PublishMode.INGRESS),
  });
}

/** `EndpointSpec`; undefined for null, since Docker omits a spec that was not sent. */
export function endpointSpecJson(spec: EndpointSpec | null): Docker.EndpointSpec | undefined {
  return spec
    ? { Mode: MODES.word(spec.mode), Ports: some(spec.ports.map(wantedPortJson)) }
    : undefined;
}

export function readEndpointSpec(json: JsonObject | undefined): EndpointSpec | null {
  if (!json) return null;
  return make("EndpointSpec", {
    mode: MODES.parse(json.text("Mode"), EndpointSpecMode.VIP),
    ports: json.list("Ports").map(readPort),
  });
}

/**
 * `Endpoint` of a service. Never omitted, `{"Spec":{}}` at least. The spec is included if the user gave one
 * (`asked`) and the service has a port or an address.
 */
export function endpointJson(
  endpoint: Endpoint | null,
  asked: boolean,
): Docker.Service["Endpoint"] {
  const virtualIps = endpoint?.virtualIps ?? [];
  const isUsed = virtualIps.length + (endpoint?.ports.length ?? 0) > 0;
  return {
    Spec: (asked && isUsed && endpointSpecJson(endpoint?.spec ?? null)) || {},
    Ports: some((endpoint?.ports ?? []).map(portJson)),
    VirtualIPs: some(
      virtualIps.flatMap(({ networkId, addr, ipv6, fixed }) =>
        [...new Set([...fixed, addr, ...(ipv6 === "" ? [] : [ipv6])])].map(
          (each): Docker.VirtualIp => ({
            NetworkID: some(networkId),
            Addr: some(each),
          }),
        ),
      ),
    ),
  };
}
