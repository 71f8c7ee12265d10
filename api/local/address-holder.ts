import type { ApiRequest } from "../api-request.ts";
import { inspectLocal, listLocal } from "./ask-local.ts";

/** The parts of a listed or inspected container that we use. */
interface LocalContainer {
  readonly Id: string;
  readonly NetworkSettings?: {
    readonly Networks?: Readonly<Record<string, LocalEndpoint | undefined>> | null;
  };
}

interface LocalEndpoint {
  readonly IPAMConfig?: { readonly IPv4Address?: string } | null;
}

/** An IPv4 address on the local engine's network with this name. */
export interface LocalAddress {
  readonly name: string;
  readonly address: string;
}

function has(
  { NetworkSettings: settings }: LocalContainer,
  { name, address }: LocalAddress,
): boolean {
  return settings?.Networks?.[name]?.IPAMConfig?.IPv4Address === address;
}

/** The id of a container that has the address, running or not; undefined if none has. */
export async function holderOf(request: ApiRequest, at: LocalAddress): Promise<string | undefined> {
  const query = new URLSearchParams({ all: "1", filters: JSON.stringify({ network: [at.name] }) });
  const all = (await listLocal(request, "/containers/json", query)) as readonly LocalContainer[];
  return all.find((one) => has(one, at))?.Id;
}

/** Whether the container still has the address. */
export async function stillHolds(
  request: ApiRequest,
  containerId: string,
  at: LocalAddress,
): Promise<boolean> {
  const container = await inspectLocal<LocalContainer>(request, containerId);
  return container !== undefined && has(container, at);
}
