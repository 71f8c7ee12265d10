import type { ContainerInspectInfo } from "dockerode";
import type { Task } from "../../../proto/generated.ts";
import { addressesOf } from "./container-networks.ts";

/** The endpoints of a container, by the names of the engine's networks. */
export type Endpoints = ContainerInspectInfo["NetworkSettings"]["Networks"];

/** Network modes of a container that was created on none of the cluster's networks. */
const DEFAULT_MODES: ReadonlySet<string> = new Set(["", "default", "bridge"]);

/**
 * The network that the container has lost: its main one, or an overlay in the task's spec. For a task without other
 * networks, the main one is the ingress network.
 */
function lostNetwork(
  { spec, networks }: Task,
  { HostConfig: { NetworkMode: mode = "" }, NetworkSettings: settings }: ContainerInspectInfo,
  earlier: Endpoints,
): string | undefined {
  const wanted = spec?.networks ?? [];
  const isJoined =
    !DEFAULT_MODES.has(mode) || wanted.some(({ nodeNetwork }) => nodeNetwork === mode);
  if (networks.length === 0 || !isJoined) return undefined;
  const now = settings.Networks ?? {};
  if (!Object.hasOwn(now, mode)) return mode;
  for (const { networkId, addresses } of networks) {
    const [address = ""] = addresses[0]?.split("/") ?? [];
    if (address === "" || !wanted.some(({ target }) => target === networkId)) continue;
    const nameIn = (endpoints: Endpoints): string | undefined =>
      Object.keys(endpoints).find((name) => addressesOf(endpoints[name]).includes(address));
    if (nameIn(now) === undefined) return nameIn(earlier) ?? networkId;
  }
  return undefined;
}

/**
 * Why a task whose container was disconnected from one of its networks fails; empty if it was not. `earlier` are the
 * endpoints that the container was first seen with, which have the networks' names.
 */
export function disconnectedReason(
  task: Task,
  container: ContainerInspectInfo,
  earlier: Endpoints,
): string {
  const network = lostNetwork(task, container, earlier);
  if (network === undefined) return "";
  return (
    `the container was disconnected from network ${network}; to take a service off a network, use ` +
    "swarm service update --network-rm"
  );
}
