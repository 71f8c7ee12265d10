import { send, type Api } from "../../../client/api.ts";
import { operate } from "../../../client/calls/operation.ts";
import { restoreSwarm } from "../../../client/calls/restore-swarm.ts";
import { addNodes } from "../../../client/hosts/add.ts";
import {
  neverCopied,
  notPlaced,
  recoverVolumes,
  replaceLostNodes,
  restoreImages,
  retiredNodes,
  untilServicesRun,
} from "../../../client/hosts/bring-back.ts";
import { swarmInfo } from "../../../client/hosts/membership.ts";
import { about } from "../../../client/hosts/until.ts";
import { ago } from "../../../lib/ago.ts";
import { restoredAccessText } from "../../backup/restored-access.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import type { RepositoryAccess } from "../../../contract/offsite/repository.ts";
import { Restic } from "../../../programs/restic.ts";
import { chooseIntactState } from "../../../contract/offsite/entries.ts";
import {
  accessBody,
  addRepositoryFlags,
  readAccess,
  type RepositoryFlags,
} from "../../backup/repository-flags.ts";
import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { addDaemonFlags, withDaemon, type DaemonFlags } from "../../daemon/ensure.ts";
import { addPlaceFlags, placeBody, type PlaceFlags } from "../../daemon/membership.ts";
import { dataWorkOf } from "../../data/data-work.ts";
import { textFlag } from "../../flags/option.ts";
import { addPackageFlag, hostOf, hostWorkOf, packagesOf, type PackageFlags } from "../../hosts.ts";

interface RestoreFlags extends RepositoryFlags, PlaceFlags, DaemonFlags, PackageFlags {
  readonly snapshot?: string;
}

/**
 * How long the tasks of the lost nodes wait while the new machines join. Without the wait, they would all go to the
 * first machine.
 */
const NODE_GRACE = "1h";

const AGAIN = "\nThe swarm is not whole yet. To continue, run the same command again.";

/** Restores the swarm's state on this node, unless an earlier run has. */
async function restoreState(
  api: Api,
  access: RepositoryAccess,
  flags: RestoreFlags,
  context: Context,
): Promise<void> {
  const { signal, clock, out } = context;
  const { LocalNodeState, ControlAvailable } = await swarmInfo(api);
  if (LocalNodeState !== "inactive") {
    const begun = ControlAvailable ? await send(api, "GET /skep/v1/offsite") : {};
    if (!begun.RestoringSince || begun.Repository !== access.repository)
      throw failedPrecondition(
        'this node is in a swarm already: use a new machine. To get single volumes back, use "swarm backup restore" or "swarm backup recover"',
      );
    if (flags.snapshot !== undefined)
      context.err.write("The state is restored already, so --snapshot has no effect.\n");
    out.write("Continuing the restore\n");
    return;
  }
  const repository = context.openRepository?.(access) ?? new Restic(access);
  await repository.open(signal);
  const warn = (message: string): void => context.err.write(`${message}\n`);
  const state = await chooseIntactState(repository, flags.snapshot ?? "", warn, signal);
  const age = ago(new Date(state.takenAtMs).toISOString(), clock.now()).toLowerCase();
  out.write(
    `Restoring the state of swarm ${state.clusterId}, which was saved ${age} (snapshot ${state.id.slice(0, 8)})\n`,
  );
  if (flags.snapshot !== undefined)
    warn(
      "--snapshot chooses only the state. Volumes get their latest backups, and services start with those. For earlier data, run afterwards: swarm backup restore --set SET SERVICE",
    );
  const body = { ...placeBody(flags), NodeGrace: NODE_GRACE, Offsite: accessBody(access) };
  const summary = await restoreSwarm(api, body, repository.read(state, signal), signal);
  out.write(await restoredAccessText(api, summary));
}

/** What the repository should have brought back, and has not. */
interface Lacks {
  readonly images: readonly string[];
  readonly volumes: readonly string[];
  /** The volumes of global services. */
  readonly unplaced: readonly string[];
}

/** Throws with the failures of all steps, and says what follows from each. */
export function mustLackNothing({ images, volumes, unplaced }: Lacks): void {
  if (images.length + volumes.length + unplaced.length === 0) return;
  const hasVolumes = volumes.length + unplaced.length === 0;
  const lines = [
    ...images,
    ...volumes,
    ...unplaced.map((one) => `${one} is on no new node`),
    `The swarm is back${images.length === 0 ? ", with its images" : ""}${hasVolumes ? ", with its volumes" : ""}.`,
    images.length > 0 &&
      "Services cannot start without their images. To build those again, run swarm up in each project's folder.",
    volumes.length > 0 && "The replicas whose volumes are not back keep waiting.",
    unplaced.length > 0 &&
      "Global services run without the volumes that are not back, whose backups stay. Add a node for each former one, and run: swarm backup recover FORMER-ID --to NODE",
    "Next: swarm doctor",
  ];
  throw failedPrecondition(lines.filter(Boolean).join("\n"));
}

/** `swarm backup offsite restore`: makes this node and the hosts the swarm that is in a repository. */
export function addOffsiteRestore(command: SwarmCommand, context: Context): void {
  addRepositoryFlags(command).argument("[[USER@]HOST...]");
  addPackageFlag(addDaemonFlags(addPlaceFlags(command)))
    .addOption(
      textFlag(
        "snapshot",
        "ID of the copy of the swarm's state (default: the latest). Volumes always get their latest backups",
        "id",
      ),
    )
    .action(async (repository: string, destinations: readonly string[], flags: RestoreFlags) => {
      const access = await readAccess(repository, flags, context);
      const hosts = [...new Set(destinations)].map((one) => hostOf(one, context));
      const joining = {
        role: undefined,
        labels: {},
        advertiseAddr: "",
        dockerSocket: false,
        packages: packagesOf(flags),
      };
      // `withDaemon` stops a swarmd that it has started if its work fails. Only a failure to restore the state should
      // do that, so the later steps run outside it.
      const api = await withDaemon(command, flags, context, async (own) => {
        await restoreState(own, access, flags, context);
        return own;
      });
      const work = hostWorkOf(context);
      using data = dataWorkOf(api, context, {});
      const { RestoringSince = "" } = await send(api, "GET /skep/v1/offsite");
      // The first listing fixes which backups this swarm inherits from the one that it is restored from. List now,
      // because that swarm may still run, and make more.
      await send(api, "GET /skep/v1/volume-backups", { query: {} });
      if (hosts.length > 0) {
        work.onStep("Adding nodes");
        await about("adding nodes", addNodes(work, hosts, api, joining), AGAIN);
      }
      const outside = await neverCopied(api);
      if (outside.length > 0)
        work.onWarning(`No backup has these, so they are not restored: ${outside.join(", ")}`);
      // Restore the images first, because the tasks of the lost nodes start as soon as those nodes are replaced.
      work.onStep("Restoring images");
      const images = await about("restoring images", restoreImages(work, data, api), AGAIN);
      const retired = await retiredNodes(api, Date.parse(RestoringSince));
      work.onStep("Replacing the lost nodes");
      await about(
        "replacing the lost nodes",
        replaceLostNodes(work, api, Date.parse(RestoringSince)),
        AGAIN,
      );
      work.onStep("Recovering volumes");
      const volumes = await recoverVolumes(data, api);
      // Resume the off-site copies even if data is missing, since some data never had a backup. The snapshots that the
      // lost swarm has written do not expire.
      await about(
        "resuming the copies",
        operate(data, "POST /skep/v1/offsite", { body: accessBody(access) }),
        AGAIN,
      );
      // Ignore the volumes of nodes that were removed before the loss: the lost swarm ran without them too.
      const unplaced = await notPlaced(api, ({ NodeID }) => !retired.has(NodeID));
      mustLackNothing({ images, volumes, unplaced });
      await about(
        "the swarm, its images and its volumes are back",
        untilServicesRun(work, api),
        ". Next: swarm doctor",
      );
      const without = outside.length > 0 ? `, but without ${outside.join(", ")}` : "";
      work.onStep(
        `The swarm is back, and its services run${without}. Its volume policy is now "wait".`,
      );
    });
}
