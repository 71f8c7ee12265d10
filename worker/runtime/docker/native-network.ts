import type { EndpointSettings, NetworkCreateOptions, NetworkInspectInfo } from "dockerode";
import { failedPrecondition, messageOf, type SwarmError } from "../../../lib/errors.ts";
import { isOnLan, NATIVE_LABEL } from "../../../model/native-network.ts";
import { OVERLAY_LABEL } from "../../../model/overlay.ts";
import { composeName } from "../../../model/compose-names.ts";
import { nameOf } from "../../../model/owner.ts";
import type { IpamOptions, Network, Task } from "../../../proto/generated.ts";

type Settings = Pick<NetworkCreateOptions, "EnableIPv6" | "IPAM" | "Options" | "Labels">;

function ipamOf({ driver, configs }: IpamOptions): NonNullable<Settings["IPAM"]> {
  return {
    Driver: driver?.name || "default",
    Options: { ...driver?.options },
    Config: configs.map(({ subnet, range, gateway, reserved }) => ({
      Subnet: subnet,
      IPRange: range,
      Gateway: gateway,
      AuxiliaryAddresses: { ...reserved },
    })),
  } as NonNullable<Settings["IPAM"]>;
}

function settingsOf(network: Network, config: NetworkInspectInfo | undefined): Settings {
  const { configFrom = "", driver, ipam, ipv6Enabled = false } = network.spec ?? {};
  if (configFrom === "")
    return {
      EnableIPv6: ipv6Enabled,
      Options: { ...driver?.options },
      ...(ipam && { IPAM: ipamOf(ipam) }),
    };
  if (!config?.ConfigOnly) throw lacksConfig(network, config);
  // Copied, because the engine refuses labels on a network with `ConfigFrom`.
  const { EnableIPv6, IPAM, Options = {}, Labels = {} } = config;
  return { EnableIPv6, Options, Labels, ...(IPAM && { IPAM }) };
}

/**
 * The engine's network for a native network: a swarm-scoped one that is not an overlay. `config` is the engine's
 * network with the name in `--config-from`. Throws `failed-precondition` if that is missing.
 */
export function nativeNetwork(
  network: Network,
  config: NetworkInspectInfo | undefined,
): NetworkCreateOptions {
  const { id, spec } = network;
  const settings = settingsOf(network, config);
  const own = { [OVERLAY_LABEL]: id, [NATIVE_LABEL]: "true" };
  return {
    ...settings,
    Name: nameOf(network),
    Driver: spec?.driver?.name ?? "",
    CheckDuplicate: true,
    Internal: spec?.internal ?? false,
    Labels: { ...settings.Labels, ...spec?.annotations?.labels, ...own },
  };
}

function lacksConfig(network: Network, found: NetworkInspectInfo | undefined): SwarmError {
  const { configFrom = "" } = network.spec ?? {};
  const cause = found
    ? `network ${configFrom} of this node's Docker Engine is not config-only. Remove it, and create`
    : `this node's Docker Engine has no config-only network ${configFrom}. Create`;
  const parent = isOnLan(network) ? " -o parent=INTERFACE" : "";
  return failedPrecondition(
    `network ${nameOf(network)} cannot be joined: ${cause} it on the node with ` +
      `"docker network create --config-only --subnet SUBNET${parent} ${configFrom}"`,
  );
}

export function refusedNetwork(network: Network, error: unknown): SwarmError {
  const name = nameOf(network);
  const source = network.spec?.configFrom || name;
  return failedPrecondition(
    `network ${name} cannot be joined: this node's Docker Engine refuses to create it (${messageOf(error)}). ` +
      `Check its settings with "docker network inspect ${source}"`,
    { cause: error },
  );
}

/** A task's endpoints on its native networks, by the network's name. The engine resolves the aliases on this node. */
export function nativeEndpoints(task: Task): readonly (readonly [string, EndpointSettings])[] {
  const service = task.serviceAnnotations?.name ?? "";
  const ofCompose = composeName(task.serviceAnnotations, task.spec, task.slot);
  return task.nativeNetworks.map((network) => {
    const asked = task.spec?.networks.find(({ target }) => target === network.id);
    const { aliases = [], driverOpts = {} } = asked ?? {};
    const endpoint = {
      Aliases: [service, ...aliases, ofCompose].filter(Boolean),
      ...(Object.keys(driverOpts).length > 0 && { DriverOpts: { ...driverOpts } }),
    };
    return [nameOf(network), endpoint];
  });
}
