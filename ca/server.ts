import type { Clock } from "../lib/clock.ts";
import { invalid, isSwarmError, SwarmError, unavailable } from "../lib/errors.ts";
import { SerialQueue } from "../lib/serial-queue.ts";
import type { Call } from "../proto/call.ts";
import { make } from "../proto/codec.ts";
import {
  IssuanceState,
  NodeMembership,
  NodeRole,
  type Certificate,
  type Cluster,
  type GetRootCaCertificateRequest,
  type GetRootCaCertificateResponse,
  type GetUnlockKeyRequest,
  type GetUnlockKeyResponse,
  type IssueNodeCertificateRequest,
  type IssueNodeCertificateResponse,
  type JoinToken,
  type Node,
  type NodeCaApi,
  type NodeCertificateStatusRequest,
  type NodeCertificateStatusResponse,
  type RootCa,
} from "../proto/generated.ts";
import { grantOf, idFor, newNode, type Grant } from "./admission.ts";
import type { CaStore } from "./ca-store.ts";
import { verifyCsr } from "./csr.ts";
import { REJOIN, removedNodeError } from "./removed-node.ts";
import { isRenewalProven } from "./renewal-proof.ts";
import { trustedRoots } from "./rotation.ts";
import { roleOfToken, tokenDigest } from "./tokens.ts";
import { deadline } from "../lib/deadline.ts";

/** Maximum time that a status call waits for the signer before it returns the current status. */
const STATUS_WAIT_MS = 4_000;
/** Maximum number of waiting status calls, which need no certificate. */
const STATUS_WAITERS_MAX = 4_096;
/** Maximum number of nodes that wait to be admitted with a token whose uses are counted. */
const ADMISSIONS_MAX = 4_096;

export interface CaServerModules {
  readonly store: CaStore;
  readonly clock: Clock;
}

function rootCaOf(cluster: Cluster | null): RootCa {
  if (cluster?.rootCa) return cluster.rootCa;
  throw unavailable("the cluster has no root certificate yet; try again soon");
}

function isFinal({ state }: Certificate): boolean {
  const { ISSUED, FAILED, ROTATE } = IssuanceState;
  return state === ISSUED || state === FAILED || state === ROTATE;
}

/**
 * Admits nodes and issues certificates (service `NodeCa`). It only records requests; the leader's signer ({@link
 * runSigner}) answers them. Requests for certificates must be sent to the leader, whose store accepts writes.
 */
export class CaServer implements NodeCaApi {
  readonly #modules: CaServerModules;
  #waiters = 0;
  /** Admissions that count uses of a token run one at a time, because concurrent ones would only conflict. */
  readonly #admissions = new SerialQueue({ what: "nodes", max: ADMISSIONS_MAX });

  constructor(modules: CaServerModules) {
    this.#modules = modules;
  }

  /** The roots to trust. The caller checks them against the digest in its token. */
  async getRootCaCertificate(
    _request: GetRootCaCertificateRequest,
    _call: Call,
  ): Promise<GetRootCaCertificateResponse> {
    return { certificate: rootCaOf(this.#modules.store.cluster()).caCert };
  }

  /**
   * Records a request for a certificate. A caller with a certificate, even an expired one, gets a renewal with its
   * stored role. Other callers are admitted as new nodes with the role of their token.
   */
  async issueNodeCertificate(
    request: IssueNodeCertificateRequest,
    call: Call,
  ): Promise<IssueNodeCertificateResponse> {
    const { store } = this.#modules;
    const { joinTokens } = rootCaOf(store.cluster());
    await verifyCsr(request.csr);
    if (call.caller.role !== "none")
      return this.#renew(call.caller.nodeId, request.csr, call.signal);
    if (request.proofs.length > 0) {
      this.#checkExpired(request);
      return this.#renew(request.nodeId, request.csr, call.signal);
    }
    const role = joinTokens === null ? null : roleOfToken(request.token, joinTokens);
    if (role === null) return this.#admissions.run(() => this.#admit(request, null, call));
    const granted = role === "manager" ? NodeRole.MANAGER : NodeRole.WORKER;
    return this.#admit(request, { role: granted, spec: null }, call);
  }

  /** Waits for the signer, at most some seconds, and returns the status of the node's certificate. */
  async nodeCertificateStatus(
    { nodeId }: NodeCertificateStatusRequest,
    call: Call,
  ): Promise<NodeCertificateStatusResponse> {
    const { store } = this.#modules;
    if (store.node(nodeId) === null) {
      throw new SwarmError("not-found", `node ${nodeId} not found: it may have been removed`);
    }
    if (this.#waiters < STATUS_WAITERS_MAX) await this.#settled(nodeId, call.signal);
    const certificate = store.node(nodeId)?.certificate ?? null;
    return { certificate, rootCa: trustedRoots(rootCaOf(store.cluster())) };
  }

  /** The key that unlocks this cluster's managers; empty when autolock is off. */
  async getUnlockKey(_request: GetUnlockKeyRequest, _call: Call): Promise<GetUnlockKeyResponse> {
    const cluster = this.#modules.store.cluster();
    if (cluster === null) throw unavailable("the cluster is not set up yet");
    return { unlockKey: cluster.unlockKey, version: cluster.meta?.version ?? null };
  }

  /**
   * Accepts a node whose certificate has expired if it belongs to the cluster and has the key of the certificate
   * that the managers last signed for it.
   */
  #checkExpired({ nodeId, csr, proofs }: IssueNodeCertificateRequest): void {
    const { store } = this.#modules;
    const removed = store.cluster()?.blacklistedCertificates ?? {};
    if (Object.hasOwn(removed, nodeId)) throw removedNodeError(nodeId);
    const node = store.node(nodeId);
    const isMember = node?.spec?.membership === NodeMembership.ACCEPTED;
    if (isMember && isRenewalProven(nodeId, csr, proofs, node.certificate)) return;
    const why = isMember
      ? `the key of node ${nodeId} is not that of the certificate on record`
      : `node ${nodeId} is not a member of this swarm`;
    throw new SwarmError("denied", `${why}. ${REJOIN}`);
  }

  async #renew(
    nodeId: string,
    csr: string,
    signal: AbortSignal,
  ): Promise<IssueNodeCertificateResponse> {
    const renewed = (node: Node): Node => ({
      ...node,
      certificate: make("Certificate", {
        ...node.certificate,
        role: node.role,
        cn: nodeId,
        csr,
        state: IssuanceState.RENEW,
        err: "",
      }),
    });
    await this.#modules.store.updateNode(nodeId, renewed, signal);
    return { nodeId, membership: NodeMembership.ACCEPTED };
  }

  /** Admits a node with the grant of the cluster's own token. With null, its token must be one that a user made. */
  async #admit(
    request: IssueNodeCertificateRequest,
    own: Grant | null,
    { caller, signal }: Call,
  ): Promise<IssueNodeCertificateResponse> {
    const { store, clock } = this.#modules;
    const { csr, token } = request;
    const nodeId = idFor(csr);
    const requester = { addr: caller.addr, now: clock.now() };
    const admit = (made: JoinToken | null): Node => {
      const grant = own ?? (made && grantOf(made, requester));
      if (grant) return newNode(request, grant);
      throw invalid("A valid join token is necessary to join this cluster", {
        details: { reason: "bad-join-token" },
      });
    };
    try {
      await store.admitNode(nodeId, tokenDigest(token), admit, signal);
    } catch (error) {
      // A repeated request with the same key: the node has already been admitted and counted.
      const isRepeated = store.node(nodeId)?.certificate?.csr === csr;
      if (!isSwarmError(error, "exists") || !isRepeated) throw error;
    }
    return { nodeId, membership: NodeMembership.ACCEPTED };
  }

  /** Resolves when the signer has answered the node, or after {@link STATUS_WAIT_MS}. */
  async #settled(nodeId: string, signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#modules;
    using wait = deadline(clock, STATUS_WAIT_MS, signal);
    this.#waiters++;
    try {
      for await (const { certificate } of store.watchNodes(nodeId, wait.signal)) {
        if (certificate !== null && isFinal(certificate)) return;
      }
    } catch (error) {
      signal.throwIfAborted();
      if (!wait.signal.aborted) throw error;
    } finally {
      this.#waiters--;
    }
  }
}
