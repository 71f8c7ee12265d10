import { sleep } from "../../lib/clock.ts";
import { invalid } from "../../lib/errors.ts";
import { ifFound, send, type Api } from "../../client/api.ts";
import { nodeName } from "../../contract/views/swarm.ts";
import { updateSwarm } from "../../client/calls/swarm.ts";
import type { ExternalCa, Node, SwarmSpec, TlsInfo } from "../../contract/api/types.ts";
import { apiOf, givenFlags, type SwarmCommand } from "../command.ts";
import { readText, type Context } from "../context.ts";
import { boolFlag, textFlag } from "../flags/option.ts";
import { certExpiryFlag, externalCaFlag } from "../flags/swarm.ts";
import { given } from "../spec/present.ts";

const POLL_PERIOD_MS = 200;

interface CaFlags {
  readonly caCert?: string;
  readonly caKey?: string;
  readonly certExpiry?: number;
  readonly detach?: boolean;
  readonly externalCa?: readonly ExternalCa[];
  readonly quiet?: boolean;
  readonly rotate?: boolean;
}

/** `swarm ca`: prints the root certificate. `--rotate` replaces it on every node. */
export function addCa(command: SwarmCommand, context: Context): void {
  command
    .addOptions(
      textFlag("ca-cert", "PEM file of the new root CA's certificate", "pem-file"),
      textFlag("ca-key", "PEM file of the new root CA's key", "pem-file"),
      certExpiryFlag(),
      boolFlag("d,detach", "Exit immediately instead of waiting for the root rotation"),
      externalCaFlag(),
      boolFlag("q,quiet", "Suppress progress output"),
      boolFlag(
        "rotate",
        "Rotate the swarm CA - if no certificate or key are provided, new ones will be generated",
      ),
    )
    .action(async (flags: CaFlags) => {
      const api = await apiOf(command, context);
      if (flags.rotate) await rotate(flags, api, context);
      else refuseRotationFlags(command);
      const cluster = await send(api, "GET /swarm");
      if (!flags.detach) context.out.write(`${(cluster.TLSInfo?.TrustRoot ?? "").trimEnd()}\n`);
    });
}

function refuseRotationFlags(command: SwarmCommand): void {
  if (givenFlags(command).some((flag) => flag !== "--quiet" && flag !== "--rotate"))
    throw invalid("the other flags require --rotate");
}

async function rotate(flags: CaFlags, api: Api, context: Context): Promise<void> {
  if (flags.caKey !== undefined && flags.caCert === undefined)
    throw invalid("--ca-key needs --ca-cert, the certificate that belongs to it");
  const read = async (path: string | undefined): Promise<string | undefined> =>
    path === undefined ? undefined : await readText(path, context);
  const cert = await read(flags.caCert);
  const key = await read(flags.caKey);
  const port = await ifFound(send(api, "GET /skep/v1/access-port"));
  await updateSwarm(api, (spec) => rotatedSpec(spec, flags, cert, key), context);
  if (port?.Port && !port.Certificate)
    context.err.write(
      'WARNING: logins and tokens trust only the old root. Afterwards, send users the output of "swarm ca" for ' +
        '"swarm --tlscacert FILE login --renew", and give programs new tokens.\n',
    );
  if (!flags.detach) await waitForRotation(api, flags.quiet === true, context);
}

function rotatedSpec(
  spec: SwarmSpec,
  flags: CaFlags,
  cert: string | undefined,
  key: string | undefined,
): SwarmSpec {
  return {
    ...spec,
    CAConfig: {
      ...spec.CAConfig,
      ...given({
        NodeCertExpiry: flags.certExpiry,
        ExternalCAs: flags.externalCa,
        SigningCACert: cert,
        SigningCAKey: key,
      }),
      ForceRotate: (spec.CAConfig?.ForceRotate ?? 0) + 1,
    },
  } as SwarmSpec;
}

/**
 * Waits until every node has a certificate of the new root. Prints each change of the count, and the nodes that
 * delay the end.
 */
async function waitForRotation(api: Api, isQuiet: boolean, context: Context): Promise<void> {
  let shown = "";
  for (;;) {
    const cluster = await send(api, "GET /swarm");
    const listed = await send(api, "GET /nodes");
    // A node whose join was cut short has no name. The rotation does not wait for it.
    const nodes = listed.filter(
      ({ Description, Status }) => Description.Hostname || Status.State !== "down",
    );
    const behind = nodes.filter((node) => !isSameRoot(node.Description.TLSInfo, cluster.TLSInfo));
    const done = nodes.length - behind.length;
    const text = `rotated TLS certificates: ${done}/${nodes.length} nodes\n${unreachableAdvice(behind)}`;
    if (!isQuiet && text !== shown) context.err.write((shown = text));
    if (!cluster.RootRotationInProgress && behind.length === 0) return;
    await sleep(context.clock, POLL_PERIOD_MS, context.signal);
  }
}

/**
 * Explains how to finish a rotation when only unreachable nodes are missing; empty while other nodes are still
 * rotating.
 */
function unreachableAdvice(behind: readonly Node[]): string {
  if (behind.length === 0 || behind.some(({ Status }) => Status.State === "ready")) return "";
  const names = behind.map(nodeName).join(", ");
  const isManager = behind.some(({ Spec }) => Spec.Role === "manager");
  const demote = isManager ? '"swarm node demote" (a manager) and ' : "";
  return (
    `The rotation waits for these nodes, which are away: ${names}. Start them, or, if a node is gone for\n` +
    `good, remove it with ${demote}"swarm node rm --force". The rotation continues without this command.\n`
  );
}

function isSameRoot(node: TlsInfo | undefined, cluster: TlsInfo | undefined): boolean {
  return (
    node?.TrustRoot === cluster?.TrustRoot &&
    node?.CertIssuerSubject === cluster?.CertIssuerSubject &&
    node?.CertIssuerPublicKey === cluster?.CertIssuerPublicKey
  );
}
