import { base36 } from "../../lib/ids.ts";
import { failedPrecondition, invalid, SwarmError } from "../../lib/errors.ts";
import type { Random } from "../../lib/random.ts";
import { closesPortToAll } from "../../contract/host-firewall.ts";
import { plainPort, wireguardPort } from "../../contract/overlay-encryption.ts";
import { UNLOCK_KEY_BYTES } from "../../contract/unlock-key.ts";
import { namesText } from "../../lib/counted.ts";
import { openingAdvice } from "../../model/closed-ports.ts";
import { isAtLoopback, lackOfEncryption, unableToEncrypt } from "../../model/node-encryption.ts";
import { swarmEncryption } from "../../model/overlay.ts";
import { isLost } from "../../model/task-state.ts";
import {
  NodeAvailability,
  OverlayEncryption,
  type Cluster,
  type ClusterSpec,
  type ControlApi,
  type KeyRotation,
  type CaConfig,
  type RootCa,
} from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import { checkVersion, readView, bindCalls, type ControlModules, type Rpc } from "./context.ts";
import { redactCluster } from "./redact.ts";
import { checkCluster } from "./validate/cluster.ts";
import { followsMetricsSetting } from "../../model/capability.ts";
import { CLUSTER_NAME } from "../../model/cluster-name.ts";
import { metricsPort } from "../../model/metrics-port.ts";
import { metricsPortUseOf } from "./own-ports.ts";
import { EXTERNAL_CA_REFUSAL } from "../../model/external-ca.ts";
import { isDeepStrictEqual } from "node:util";
import { createRoot, type CaModules } from "../../ca/root.ts";
import { beginRotation } from "../../ca/rotation.ts";
import {
  canSwitchBackupsOff,
  DEFAULT_RULE,
  swarmRuleOf,
  swarmScheduleSetAtMs,
} from "../../model/backup-schedule.ts";
import { mayExpireSooner } from "../../model/backup-retention.ts";

/**
 * The cluster's CA after an update to `wanted`. A rotation starts when `wanted` brings a new signing certificate,
 * or when it raises `forceRotate`, which creates a new root. Otherwise the CA stays as it is.
 * @throws SwarmError `invalid`, `failed-precondition`; `unimplemented` for external CAs
 */
async function nextRootCa(
  { spec, rootCa }: Cluster,
  wanted: CaConfig | null,
  modules: CaModules,
): Promise<RootCa | null> {
  if (!wanted || !rootCa) return rootCa;
  if (!isDeepStrictEqual(wanted.externalCas, spec?.ca?.externalCas ?? []))
    throw new SwarmError("unimplemented", EXTERNAL_CA_REFUSAL);
  const { signingCaCert: certificate, signingCaKey: key, forceRotate } = wanted;
  if (certificate === "" && forceRotate === (spec?.ca?.forceRotate ?? 0)) return rootCa;
  const next = certificate === "" ? await createRoot(modules) : { certificate, key };
  const started = await beginRotation(rootCa, next, modules);
  return { ...started, lastForcedRotation: forceRotate };
}

const TOKEN_SECRET_BYTES = 16;
const TOKEN_SECRET_DIGITS = 25;

export function clusterOf(view: StoreView): Cluster {
  for (const cluster of view.cluster.named(CLUSTER_NAME)) return cluster;
  throw new SwarmError("not-found", "cluster default not found");
}

const getCluster: Rpc<"getCluster"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  return { cluster: redactCluster(clusterOf(view)) };
};

/** `token` with a new secret. The version and the digest of the root certificate stay the same. */
function rotateToken(token: string, random: Random): string {
  const secret = base36(random.bytes(TOKEN_SECRET_BYTES), TOKEN_SECRET_DIGITS);
  return `${token.slice(0, token.lastIndexOf("-"))}-${secret}`;
}

function rotateTokens(rootCa: Cluster["rootCa"], rotation: KeyRotation | null, random: Random) {
  const tokens = rootCa?.joinTokens;
  if (!rootCa || !tokens || !rotation) return rootCa;
  const { workerJoinToken, managerJoinToken } = rotation;
  const joinTokens = {
    worker: workerJoinToken ? rotateToken(tokens.worker, random) : tokens.worker,
    manager: managerJoinToken ? rotateToken(tokens.manager, random) : tokens.manager,
  };
  return { ...rootCa, joinTokens };
}

/** Turning autolock on creates a key; turning it off removes it. */
function nextUnlockKey(
  cluster: Cluster,
  spec: ClusterSpec,
  rotation: KeyRotation | null,
  random: Random,
): Uint8Array {
  if (!spec.encryption?.autoLockManagers) return new Uint8Array(0);
  const keep = cluster.unlockKey.length > 0 && !rotation?.managerUnlockKey;
  return keep ? cluster.unlockKey : random.bytes(UNLOCK_KEY_BYTES);
}

/** The spec as it is stored. The signing certificate and key are kept only in `rootCa`. */
export function withoutSigningKey(spec: ClusterSpec): ClusterSpec {
  return spec.ca ? { ...spec, ca: { ...spec.ca, signingCaCert: "", signingCaKey: "" } } : spec;
}

const NODES_NAMED_MAX = 5;

/** Refuses to switch encryption on if that would cut off a node in use. Drained nodes have no tasks to lose. */
function checkEncryption(before: Cluster, after: Cluster, view: StoreView): void {
  const { REQUIRED } = OverlayEncryption;
  if (swarmEncryption(before) === REQUIRED || swarmEncryption(after) !== REQUIRED) return;
  const reasons = unableToEncrypt(view.node.all())
    .filter(({ spec }) => spec?.availability !== NodeAvailability.DRAIN)
    .map((node) => `${node.description?.hostname || node.id} (${lackOfEncryption(node)})`);
  if (reasons.length > 0)
    throw failedPrecondition(
      `encryption stays off, because these nodes cannot encrypt and would be cut off: ${namesText(reasons.toSorted(), NODES_NAMED_MAX)}. Fix or drain them, then try again`,
    );
}

/** Refuses to switch encryption on or off while the firewall of a node in use closes the port that overlays would move to. */
function checkOverlayPort(before: Cluster, after: Cluster, view: StoreView): void {
  const state = swarmEncryption(after);
  // In the state SWITCHING no port changes yet: two nodes keep the plain port until their WireGuard handshake has
  // succeeded.
  if (state === swarmEncryption(before) || state === OverlayEncryption.SWITCHING) return;
  const isPlain = state === OverlayEncryption.OFF;
  const port = (isPlain ? plainPort : wireguardPort)(after.vxlanUdpPort);
  const peers = [...view.node.all()].filter((node) => !isLost(node) && !isAtLoopback(node));
  const closed = peers.filter(({ spec, description }) => {
    const networking = description?.networking;
    if (spec?.availability === NodeAvailability.DRAIN || !networking?.overlays) return false;
    return networking.firewall && closesPortToAll(networking.firewall, port, "udp");
  });
  if (peers.length > 1 && closed.length > 0)
    throw failedPrecondition(
      `encryption stays ${isPlain ? "on" : "off"}, because a firewall closes port ${port}/udp, which overlays would need. To open it, ${openingAdvice(closed, [`${port}/udp`])}. If strangers can reach a node, allow only the other nodes' addresses. Try again half a minute later`,
    );
}

/** Refuses to switch metrics on, or to move them, if some node could not serve them. */
function checkMetrics(
  before: Cluster,
  after: Cluster,
  view: StoreView,
  { raft }: ControlModules,
): void {
  const port = metricsPort(after.spec?.metrics);
  if (port === undefined || port === metricsPort(before.spec?.metrics)) return;
  const use = metricsPortUseOf(view, raft.status().members, port);
  if (use)
    throw invalid(`metrics cannot use port ${port}: ${use}. Choose another with --metrics-port`);
  const older = [...view.node.all()].flatMap(({ description }) =>
    description && !followsMetricsSetting(description) ? description.hostname : [],
  );
  if (older.length > 0)
    throw failedPrecondition(
      `metrics stay as they are, because an older swarmd runs on ${namesText(older.toSorted(), NODES_NAMED_MAX)}. Upgrade it, then try again`,
    );
}

const updateCluster: Rpc<"updateCluster"> = async (modules, request, call) => {
  const { store, random, clock } = modules;
  const before = clusterOf(store.view);
  const spec = checkCluster(request.spec, before.spec);
  checkVersion(before, request.version);
  const rootCa = await nextRootCa(before, spec.ca, modules);
  const written = await store.update((tx) => {
    const stored = clusterOf(tx.view);
    checkVersion(stored, request.version);
    // The default backup schedule starts only once every manager can store the setting that switches it off. The
    // conversion `defaultBackups` starts it then.
    const hasToWait =
      swarmRuleOf(spec) === DEFAULT_RULE && !canSwitchBackupsOff(tx.view.node.all());
    const cluster: Cluster = {
      ...stored,
      spec: withoutSigningKey(spec),
      backupScheduleSetAtMs: hasToWait ? 0 : swarmScheduleSetAtMs(spec, stored, clock.now()),
      backupRuleChangedAtMs: mayExpireSooner(swarmRuleOf(spec), swarmRuleOf(stored.spec))
        ? clock.now()
        : stored.backupRuleChangedAtMs,
      rootCa: rotateTokens(rootCa, request.rotation, random),
      unlockKey: nextUnlockKey(stored, spec, request.rotation, random),
    };
    checkEncryption(stored, cluster, tx.view);
    checkOverlayPort(stored, cluster, tx.view);
    checkMetrics(stored, cluster, tx.view, modules);
    tx.update("cluster", cluster);
    return cluster;
  }, call);
  return { cluster: redactCluster(store.view.cluster.get(written.id) ?? written) };
};

export function clusterApi(modules: ControlModules) {
  return {
    ...bindCalls(modules, { getCluster, updateCluster }),
    readUnlockKey: async () => ({ unlockKey: clusterOf(modules.store.view).unlockKey }),
  } satisfies Partial<ControlApi>;
}
