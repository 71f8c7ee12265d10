import { refusalOfHostAddress } from "../../lib/host-address.ts";
import { PORT_MAX } from "../../lib/host-port.ts";
import type { Port } from "../../contract/api/types.ts";
import { needValue, parseFields } from "./fields.ts";

const PROTOCOLS = ["tcp", "udp", "sctp"];

/** `[ADDRESS:][PUBLISHED:]TARGET[/PROTOCOL]`; an IPv6 address is in brackets. */
const SHORT =
  /^(?:(?:(?:\[(?<ipv6>[^\]]+)\]:|(?<address>[^:[\]]+):)?(?<published>\d+(?:-\d+)?)?):)?(?<target>\d+(?:-\d+)?)(?:\/(?<protocol>\w+))?$/;

/** Parses `--publish`: `8080:80/tcp`, `127.0.0.1:8080:80`, port ranges, or `published=8080,target=80,mode=host`. */
export function parsePublish(text: string): readonly Port[] {
  return text.includes("=") ? [parseLongForm(text)] : parseShortForm(text);
}

function parseLongForm(text: string): Port {
  let port: Port = { Protocol: "tcp", PublishMode: "ingress" };
  for (const [key, given] of parseFields(text)) {
    const value = needValue(key, given);
    switch (key) {
      case "protocol":
        port = { ...port, Protocol: oneOf(value.toLowerCase(), PROTOCOLS, "protocol") };
        break;
      case "mode":
        port = { ...port, PublishMode: oneOf(value.toLowerCase(), ["ingress", "host"], "mode") };
        break;
      case "target":
        port = { ...port, TargetPort: portNumber(value) };
        break;
      case "published":
        port = { ...port, PublishedPort: portNumber(value) };
        break;
      case "host_ip":
        port = { ...port, HostAddresses: [...(port.HostAddresses ?? []), hostAddress(value)] };
        break;
      default:
        throw new Error(`unknown field '${key}': use target, published, protocol, mode, host_ip`);
    }
  }
  if (!port.TargetPort) throw new Error("missing mandatory field 'target'");
  return port;
}

function parseShortForm(text: string): readonly Port[] {
  const {
    ipv6,
    address = ipv6,
    published,
    target,
    protocol = "tcp",
  } = SHORT.exec(text)?.groups ?? {};
  if (!target)
    throw new Error(
      "use [ADDRESS:]PUBLISHED:TARGET[/PROTOCOL], with an IPv6 address in brackets, or published=…,target=…",
    );
  const [first, last] = range(target);
  const count = last - first + 1;
  const [from, to] = published === undefined ? [undefined, undefined] : range(published);
  if (from !== undefined && to - from + 1 !== count)
    throw new Error("the published and the target range differ in length");
  const Protocol = oneOf(protocol.toLowerCase(), PROTOCOLS, "protocol");
  return Array.from({ length: count }, (_, n) => ({
    Protocol,
    TargetPort: first + n,
    ...(from === undefined ? {} : { PublishedPort: from + n }),
    PublishMode: "ingress",
    ...(address === undefined ? {} : { HostAddresses: [hostAddress(address)] }),
  }));
}

function hostAddress(text: string): string {
  const refusal = refusalOfHostAddress(text);
  if (refusal !== "") throw new Error(refusal);
  return text;
}

function range(text: string): readonly [number, number] {
  const [first = "", last = first] = text.split("-");
  const from = portNumber(first);
  const to = portNumber(last);
  if (to < from) throw new Error(`invalid range of ports: ${text}`);
  return [from, to];
}

function portNumber(text: string): number {
  const port = Number(text);
  if (!/^\d+$/.test(text) || port > PORT_MAX) throw new Error(`invalid port: ${text}`);
  return port;
}

function oneOf(value: string, choices: readonly string[], what: string): string {
  if (!choices.includes(value))
    throw new Error(`invalid ${what} '${value}': use one of ${choices.join(", ")}`);
  return value;
}
