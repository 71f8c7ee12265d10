/** Enables the swarm's proxy: one transaction writes its settings, its network and its service. */
import { createCsr } from "../../../ca/csr.ts";
import { createRoot, normalizePem } from "../../../ca/root.ts";
import { failedPrecondition, invalid, messageOf } from "../../../lib/errors.ts";
import { newId } from "../../../lib/ids.ts";
import { portsOf } from "../../../model/proxy-ports.ts";
import { isSchedulable, isWanted } from "../../../model/task-state.ts";
import { make } from "../../../proto/codec.ts";
import type {
  ControlApi,
  Node,
  Proxy,
  ProxySpec,
  SetProxyRequest,
} from "../../../proto/generated.ts";
import { setMaintenance } from "./maintenance.ts";
import { closedPorts, portClashes, refuseClashes } from "./port-clashes.ts";
import { withAccount } from "./account.ts";
import { PROXY_NAME } from "../../../contract/proxy-name.ts";
import { proxyService } from "./proxy-service.ts";
import { siteStates } from "./site-states.ts";
import { withCheckedTrust } from "./trusted-proxies.ts";
import { proxyOf } from "../../sites/site-lookup.ts";
import type { Transaction } from "../../store/transaction.ts";
import { readView, type ControlModules } from "../context.ts";
import { redactProxy } from "../redact.ts";
import { checkPorts, checkReferences } from "../service-references.ts";
import { firstSpecVersion, isProven, updatedService } from "../service-update.ts";
import { checkService } from "../validate/service.ts";
import { nodeFits } from "../../../model/constraint.ts";
import { nameOf } from "../../../model/owner.ts";

function checkedSpec(spec: ProxySpec): ProxySpec {
  const { email, acmeDirectory, acmeRoots } = spec;
  if (email !== "" && !/^[^\s@,?]{1,64}@[\w.-]{1,253}$/.test(email))
    throw invalid(`"${email}" is not an email address`);
  if (
    acmeDirectory !== "" &&
    !(URL.canParse(acmeDirectory) && /^https:\/\/[^@]*$/.test(acmeDirectory))
  )
    throw invalid("the ACME directory must be an https:// URL without credentials");
  return { ...spec, acmeRoots: acmeRoots && normalizePem(acmeRoots) };
}

/** A port that the request leaves out stays as it is. */
function withPorts(asked: ProxySpec, before: ProxySpec | null): ProxySpec {
  const httpPort = asked.httpPort || (before?.httpPort ?? 0);
  const httpsPort = asked.httpsPort || (before?.httpsPort ?? 0);
  const spec = { ...asked, httpPort, httpsPort };
  const { http, https } = portsOf(spec);
  if (http === https) throw invalid(`HTTP and HTTPS cannot both have port ${http}`);
  return spec;
}

/** Trusted proxies and the PROXY protocol stay unless the request explicitly ends them. */
function withTrust(asked: ProxySpec, before: ProxySpec | null, ends: SetProxyRequest): ProxySpec {
  if (!before) return asked;
  const keepsRanges = asked.trustedProxies.length === 0 && !ends.clearsTrustedProxies;
  const keepsProtocol = before.acceptsProxyProtocol && !ends.endsProxyProtocol;
  return {
    ...asked,
    trustedProxies: (keepsRanges ? before : asked).trustedProxies,
    acceptsProxyProtocol: asked.acceptsProxyProtocol || keepsProtocol,
  };
}

/** Creates the service and the network, or updates the service. Returns their ids. */
function deploy(
  tx: Transaction,
  request: SetProxyRequest,
  { store, raft, clock, random }: ControlModules,
): Pick<Proxy, "serviceId" | "networkId"> {
  const { view } = tx;
  const { serviceId = newId(random), networkId = newId(random) } = proxyOf(view) ?? {};
  const stored = view.service.get(serviceId);
  if (!stored && view.service.named(PROXY_NAME).size + view.network.named(PROXY_NAME).size > 0)
    throw failedPrecondition(
      `a service or network has the name ${PROXY_NAME}, which the proxy needs: remove it`,
    );
  const wanted = checkService(proxyService(request, stored?.spec ?? null), stored?.spec);
  try {
    checkPorts(view, wanted, serviceId);
  } catch (cause) {
    throw invalid(
      `${messageOf(cause)}. Take the port from that service, or give the proxy others with --http-port and --https-port`,
    );
  }
  const spec = checkReferences(view, raft.status(), wanted, stored?.id ?? "");
  const { constraints } = request;
  const fits = (node: Node): boolean => isSchedulable(node) && nodeFits(node, constraints);
  if (constraints.length > 0 && ![...view.node.all()].some(fits))
    throw failedPrecondition(
      `no active node meets ${constraints.join(" and ")}, so no site would be served. Label a node first: swarm node update --label-add`,
    );
  refuseClashes(view, spec, stored?.spec ?? null);
  if (stored) {
    const options = { nowMs: clock.now(), registryAuthFromPrevious: false };
    tx.update(
      "service",
      updatedService(stored, spec, { ...options, isProven: isProven(stored, view) }),
    );
    return { serviceId, networkId };
  }
  const annotations = make("Annotations", { name: PROXY_NAME });
  const network = make("NetworkSpec", { annotations, driver: make("Driver", { name: "overlay" }) });
  tx.create("network", make("Network", { id: networkId, spec: network }));
  // The network is attached only after `checkReferences`, which would not find it: it is not stored yet.
  const networks = [make("NetworkAttachmentConfig", { target: networkId })];
  const joined = { ...spec, task: make("TaskSpec", { ...spec.task, networks }) };
  const specVersion = firstSpecVersion(store.version);
  tx.create("service", make("Service", { id: serviceId, spec: joined, specVersion }));
  return { serviceId, networkId };
}

/** Removes the proxy's service and network. Keys and certificates stay, so that enabling the proxy again orders no new ones. */
function disable(tx: Transaction): void {
  const { view } = tx;
  const proxy = proxyOf(view);
  if (!proxy) throw failedPrecondition("the proxy is not enabled");
  const users = [...view.service.by("network", proxy.networkId)];
  const user = users.find(({ id }) => id !== proxy.serviceId);
  if (user)
    throw failedPrecondition(
      `service ${nameOf(user)} uses the proxy, and swarm proxy ls lists all that do: remove its label skep.https first, or run swarm up --https SERVICE=`,
    );
  const isDraining = [...view.task.by("network", proxy.networkId)].some(
    (task) =>
      task.serviceId !== proxy.serviceId && isWanted(task) && view.service.get(task.serviceId),
  );
  if (isDraining)
    throw failedPrecondition("tasks of a former site still run: wait until its update has ended");
  tx.update("proxy", {
    ...proxy,
    spec: null,
    serviceId: "",
    networkId: "",
    status: null,
    maintenance: [],
  });
  tx.remove("service", view.service.resolve(proxy.serviceId));
  tx.remove("network", view.network.resolve(proxy.networkId));
}

export function proxyApi(
  modules: ControlModules,
): Pick<ControlApi, "setProxy" | "setMaintenance" | "getProxy"> {
  const { store, clock, random } = modules;
  return {
    setProxy: async (request, call) => {
      if (!request.spec) {
        await store.update(disable, call);
        return { serviceId: "" };
      }
      const asked = checkedSpec(request.spec);
      const { key: accountKey } = await createCsr();
      const { certificate: caCertificate, key: caKey } = await createRoot(modules, "Skep sites");
      return store.update((tx) => {
        const [old] = tx.view.proxy.all();
        const before = old?.spec ?? null;
        const wanted = withTrust(withPorts(asked, before), before, request);
        const spec = withCheckedTrust(tx.view, wanted);
        const fields = { ...deploy(tx, request, modules), spec, setAtMs: clock.now() };
        const keys = { accountKey, caCertificate, caKey };
        const proxy = { ...(old ?? make("Proxy", { id: newId(random), ...keys })), ...fields };
        if (old) tx.update("proxy", withAccount(proxy, old.spec, accountKey));
        else tx.create("proxy", withAccount(proxy, null, accountKey));
        return { serviceId: fields.serviceId };
      }, call);
    },
    setMaintenance: (request, call) => setMaintenance(modules, request, call),
    getProxy: async ({ consistency }, call) => {
      const view = await readView(modules, consistency, call);
      const [proxy] = view.proxy.all();
      const sites = siteStates(view, call.caller.team ?? "", clock.now());
      const clashes = call.caller.team ? [] : portClashes(view);
      const closed = call.caller.team ? [] : closedPorts(view);
      const shown = proxy ? redactProxy(proxy) : null;
      return { proxy: shown, sites, portClashes: clashes, closedPorts: closed };
    },
  };
}
