import { make } from "../../proto/codec.ts";
import {
  ClientPolicyExternalPolicy,
  ClientPolicyProxyProtocol,
  ClientPolicySessionAffinity,
  type ClientPolicy,
} from "../../proto/generated.ts";
import { Names } from "./names.ts";

/** The words of a label; the first is the default, whose value is 0. An error names them all. */
function words<T extends number>(label: string, values: Readonly<Record<string, T>>): Names<T> {
  const what = `skep.network.${label}`;
  const valid = Object.keys(values).join(", ");
  return new Names<T>(what, values, (word) => `invalid ${what} "${word}": use one of ${valid}`);
}

const EXTERNAL_POLICIES = words("external-policy", {
  cluster: ClientPolicyExternalPolicy.CLUSTER,
  local: ClientPolicyExternalPolicy.LOCAL,
});
const PROXY_PROTOCOLS = words("proxy-protocol", {
  none: ClientPolicyProxyProtocol.NONE,
  v1: ClientPolicyProxyProtocol.V1,
  v2: ClientPolicyProxyProtocol.V2,
});
const SESSION_AFFINITIES = words("session-affinity", {
  none: ClientPolicySessionAffinity.NONE,
  "client-address": ClientPolicySessionAffinity.CLIENT_ADDRESS,
});

/** The labels of a client policy without `skep.network.`, each empty if absent. */
export interface ClientPolicyLabels {
  readonly "external-policy": string;
  readonly "proxy-protocol": string;
  readonly "session-affinity": string;
}

/** The client policy that `labels` describe; null if it has only defaults. Throws 400. */
export function readClientPolicy(labels: ClientPolicyLabels): ClientPolicy | null {
  const policy = make("ClientPolicy", {
    externalPolicy: EXTERNAL_POLICIES.parse(labels["external-policy"], 0),
    proxyProtocol: PROXY_PROTOCOLS.parse(labels["proxy-protocol"], 0),
    sessionAffinity: SESSION_AFFINITIES.parse(labels["session-affinity"], 0),
  });
  return Object.values(policy).some((value) => value !== 0) ? policy : null;
}

/** The labels for `policy`; a default has none. */
export function clientPolicyLabels(policy: ClientPolicy | null): ClientPolicyLabels {
  const { externalPolicy = 0, proxyProtocol = 0, sessionAffinity = 0 } = policy ?? {};
  return {
    "external-policy": externalPolicy === 0 ? "" : EXTERNAL_POLICIES.word(externalPolicy),
    "proxy-protocol": proxyProtocol === 0 ? "" : PROXY_PROTOCOLS.word(proxyProtocol),
    "session-affinity": sessionAffinity === 0 ? "" : SESSION_AFFINITIES.word(sessionAffinity),
  };
}
