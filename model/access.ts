/** Rules for the tokens, the role bindings and the access port in the store. */
import { isMadeAhead } from "../lib/schedule.ts";
import { splitHostPort, type HostPort } from "../lib/host-port.ts";
import {
  TokenPurpose,
  type AccessToken,
  type AccessTokenSpec,
  type Node,
  type RoleBinding,
} from "../proto/generated.ts";

/** The subjects of the role bindings that apply to a token without a role of its own. */
export function subjectsOf({ user, groups }: AccessTokenSpec): readonly string[] {
  return [`user:${user}`, ...groups.map((group) => `group:${group}`)];
}

/**
 * Whether the token is a session whose role comes from a node's socket or access file. Role bindings for the same user
 * name do not apply to it.
 */
export function isNodeSession({ purpose, parentId, providerId }: AccessTokenSpec): boolean {
  return purpose === TokenPurpose.SESSION && parentId === "" && providerId === "";
}

/** The names of the identity provider's users begin with this, and no others do. */
export const PROVIDER_USER_PREFIX = "oidc:";

interface AccessView {
  readonly accessToken: { get(id: string): AccessToken | undefined };
  readonly identityProvider: { get(id: string): object | undefined };
  readonly roleBinding: { by(index: "subject", subject: string): Iterable<RoleBinding> };
}

/**
 * Whether the admin who created the token of a program (a client such as a CI job) is no admin any more. They may have
 * kept its secret.
 * @param lost a binding that counts as removed
 */
export function hasLostCreator(
  { creator }: AccessToken,
  { roleBinding }: AccessView,
  lost?: RoleBinding,
): boolean {
  if (!creator?.hasBinding) return false;
  return ![...roleBinding.by("subject", `user:${creator.user}`)].some(
    (one) => one !== lost && one.spec?.grant?.role === "admin",
  );
}

/** Whether a token, and each token or provider that it was derived from, exists and has not expired. */
export function isValid(token: AccessToken | undefined, view: AccessView, nowMs: number): boolean {
  if (!token || token.expiresAtMs <= nowMs || hasLostCreator(token, view)) return false;
  if (isMadeAhead(token.meta?.createdAtMs ?? 0, token.expiresAtMs, nowMs)) return false;
  if (token.spec?.providerId && !view.identityProvider.get(token.spec.providerId)) return false;
  return !token.spec?.parentId || isValid(view.accessToken.get(token.spec.parentId), view, nowMs);
}

/**
 * Whether the token is invalid for good. One whose creation time is in the future is only refused for now, because this
 * manager's clock may be the wrong one.
 */
export function hasEnded(token: AccessToken | undefined, view: AccessView, nowMs: number): boolean {
  if (!token || token.expiresAtMs <= nowMs || hasLostCreator(token, view)) return true;
  const { providerId, parentId } = token.spec ?? {};
  if (providerId && !view.identityProvider.get(providerId)) return true;
  return parentId ? hasEnded(view.accessToken.get(parentId), view, nowMs) : false;
}

export interface ManagerAddress {
  readonly nodeId: string;
  readonly controlAddr: string;
}

/** The address of each manager's access port, by node id. Managers that share a machine get consecutive ports, the oldest first. */
export function accessAddresses(
  port: number,
  managers: readonly ManagerAddress[],
  nodes: { get(id: string): Node | undefined },
): ReadonlyMap<string, HostPort> {
  const since = ({ nodeId }: ManagerAddress): number =>
    nodes.get(nodeId)?.meta?.createdAtMs ?? Infinity;
  const counts = new Map<string, number>();
  return new Map(
    managers
      .toSorted((a, b) => since(a) - since(b) || (a.nodeId < b.nodeId ? -1 : 1))
      .map(({ nodeId, controlAddr }) => {
        const { host } = splitHostPort(controlAddr);
        const machine = host.startsWith("127.") ? "localhost" : host;
        const earlier = counts.get(machine) ?? 0;
        counts.set(machine, earlier + 1);
        return [nodeId, { host, port: port + earlier }];
      }),
  );
}
