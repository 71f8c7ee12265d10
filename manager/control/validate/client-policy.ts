import { invalid } from "../../../lib/errors.ts";
import {
  ClientPolicyExternalPolicy,
  ClientPolicyProxyProtocol,
  ClientPolicySessionAffinity,
  EndpointSpecMode,
  PortProtocol,
  PublishMode,
  type ClientPolicy,
  type EndpointSpec,
} from "../../../proto/generated.ts";
import { portName } from "../../../model/port-name.ts";
import { checkEnum } from "./check.ts";

export function checkClientPolicy(policy: ClientPolicy, endpoint: EndpointSpec | null): void {
  const { externalPolicy, proxyProtocol, sessionAffinity } = policy;
  checkEnum(externalPolicy, ClientPolicyExternalPolicy, "external policy");
  checkEnum(proxyProtocol, ClientPolicyProxyProtocol, "PROXY protocol");
  checkEnum(sessionAffinity, ClientPolicySessionAffinity, "session affinity");
  const other = endpoint?.ports.find(
    ({ protocol, publishMode }) =>
      protocol !== PortProtocol.TCP && publishMode === PublishMode.INGRESS,
  );
  if (proxyProtocol !== ClientPolicyProxyProtocol.NONE && other)
    throw invalid(
      `the PROXY protocol is for TCP: publish port ${portName({ ...other, port: other.targetPort })} ` +
        "in a service without --proxy-protocol, or with mode=host",
    );
  if (
    sessionAffinity !== ClientPolicySessionAffinity.NONE &&
    endpoint?.mode === EndpointSpecMode.DNSRR
  )
    throw invalid(
      "session affinity needs a virtual address: with endpoint mode dnsrr, clients choose a task themselves",
    );
}
