/** The proxy's account at the certificate authority. */
import { deadline } from "../../../lib/deadline.ts";
import { failedPrecondition, invalid, messageOf } from "../../../lib/errors.ts";
import { ReadConsistency, type AccountBinding, type ProxySpec } from "../../../proto/generated.ts";
import { Refusal } from "../../sites/authority.ts";
import { proxyOf, type EnabledProxy } from "../../sites/site-lookup.ts";
import { readView, type Rpc } from "../context.ts";

const FORMER_ACCOUNTS_MAX = 16;

/** The time limit for checking the account. It is below the API's limit for a request. */
const CHECK_LIMIT_MS = 12_000;

function bindingOf(
  { binding, acmeDirectory }: ProxySpec,
  before: ProxySpec | null,
): AccountBinding | null {
  if (!binding) return before?.acmeDirectory === acmeDirectory ? before.binding : null;
  if (binding.id === "" && binding.key === "") return null;
  if (acmeDirectory === "") throw invalid("an external account binding needs an ACME directory");
  if (!/^[!-~]{1,256}$/.test(binding.id))
    throw invalid("the ID of an external account binding has 1 to 256 characters, without spaces");
  if (!/^[\w+/-]{8,1024}={0,2}$/.test(binding.key))
    throw invalid(
      "the key of an external account binding must be the authority's HMAC key alone, in base64 or base64url",
    );
  return binding;
}

/**
 * The proxy with the external account binding that the request means, and with the account key for that binding.
 * @param newKey the key to use if the binding has no account yet
 */
export function withAccount(
  proxy: EnabledProxy,
  before: ProxySpec | null,
  newKey: string,
): EnabledProxy {
  const spec = { ...proxy.spec, binding: bindingOf(proxy.spec, before) };
  const { id = "" } = spec.binding ?? {};
  // The account stays if the binding is unchanged, or if the proxy is new and already has `newKey`.
  if (id === proxy.accountBindingId || proxy.accountKey === newKey)
    return { ...proxy, spec, accountBindingId: id };
  const present = { bindingId: proxy.accountBindingId, key: proxy.accountKey };
  const others = proxy.formerAccounts.filter(({ bindingId }) => bindingId !== id);
  return {
    ...proxy,
    spec,
    accountKey: proxy.formerAccounts.find(({ bindingId }) => bindingId === id)?.key ?? newKey,
    accountBindingId: id,
    formerAccounts: [...others, present].slice(-FORMER_ACCOUNTS_MAX),
  };
}

/**
 * Registers or verifies the ACME account. Its key was stored beforehand, so a binding that works only once is not lost
 * if this call fails.
 */
export const checkProxyAccount: Rpc<"checkProxyAccount"> = async (modules, _, call) => {
  const proxy = proxyOf(await readView(modules, ReadConsistency.LINEARIZABLE, call));
  if (!proxy?.spec.acmeDirectory) throw failedPrecondition("the proxy uses no ACME server");
  if (!modules.openAuthority) return { error: "this manager asks no authority", isRefused: false };
  using limit = deadline(modules.clock, CHECK_LIMIT_MS, call.signal);
  try {
    await modules.openAuthority(proxy, limit.signal);
    return { error: "", isRefused: false };
  } catch (error) {
    call.signal.throwIfAborted();
    return { error: messageOf(error) || "no connection", isRefused: error instanceof Refusal };
  }
};
