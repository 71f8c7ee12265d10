import type {
  Cluster,
  JoinToken,
  Offsite,
  Proxy,
  Receiver,
  Secret,
  SecretSpec,
  Service,
  ServiceSpec,
  Task,
  AccessToken,
} from "../../proto/generated.ts";
import { withoutSiteParts } from "../../model/sites.ts";
import { withRegistryAuth } from "../../model/workload.ts";

/** Objects with nothing to hide are returned unchanged, so that lists need no copies. */

const NO_BYTES = new Uint8Array(0);

export function redactSecret(secret: Secret): Secret {
  if (!secret.spec || secret.spec.data.length === 0) return secret;
  const spec: SecretSpec = { ...secret.spec, data: NO_BYTES };
  return { ...secret, spec };
}

export function redactJoinToken(token: JoinToken): JoinToken {
  return { ...token, digest: NO_BYTES };
}

export function redactAccessToken(token: AccessToken): AccessToken {
  return { ...token, digest: "" };
}

/** A receiver without its URL and its notification contents. */
export function redactReceiver(receiver: Receiver): Receiver {
  const spec = receiver.spec && { ...receiver.spec, teamUrl: "" };
  return { ...receiver, spec, url: "", open: [], queue: [] };
}

/** The off-site repository without its credentials. */
export function redactOffsite(offsite: Offsite): Offsite {
  return { ...offsite, spec: offsite.spec && { ...offsite.spec, password: "", env: {} } };
}

export function redactProxy(proxy: Proxy): Proxy {
  const binding = proxy.spec?.binding ? { ...proxy.spec.binding, key: "" } : null;
  const spec = proxy.spec && { ...proxy.spec, binding };
  return { ...proxy, spec, accountKey: "", formerAccounts: [], caKey: "" };
}

/**
 * A spec without registry credentials, and without the proxy's network and the readiness probe that the swarm adds to a
 * service with `skep.https`.
 */
export function redactServiceSpec(spec: ServiceSpec | null): ServiceSpec | null {
  const task = withRegistryAuth(withoutSiteParts(spec?.task ?? null), "");
  return !spec || task === spec.task ? spec : { ...spec, task };
}

/** A service without registry credentials. */
export function redactService(service: Service): Service {
  const spec = redactServiceSpec(service.spec);
  const previousSpec = redactServiceSpec(service.previousSpec);
  if (spec === service.spec && previousSpec === service.previousSpec) return service;
  return { ...service, spec, previousSpec };
}

/** A task without registry credentials. */
export function redactTask(task: Task): Task {
  const spec = withRegistryAuth(withoutSiteParts(task.spec), "");
  return spec === task.spec ? task : { ...task, spec };
}

/** The cluster without any private key. Join tokens are kept, since clients may see them. */
export function redactCluster(cluster: Cluster): Cluster {
  const { spec, rootCa } = cluster;
  const ca = spec?.ca && { ...spec.ca, signingCaCert: "", signingCaKey: "" };
  const rotation = rootCa?.rootRotation && { ...rootCa.rootRotation, caKey: "" };
  return {
    ...cluster,
    spec: spec && { ...spec, ca: ca ?? null },
    rootCa: rootCa && { ...rootCa, caKey: "", rootRotation: rotation ?? null },
    accessPort: cluster.accessPort && { ...cluster.accessPort, key: "" },
    networkBootstrapKeys: [],
    unlockKey: NO_BYTES,
    backupKey: "",
  };
}
