/**
 * The steps of each route, in order. Every step is idempotent, so a phase can be run again from its beginning after an
 * interruption at any point.
 */
import { MANAGER_PORT } from "../../contract/defaults.ts";
import { about } from "../hosts/until.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { constraintsOf, isAboutRole, type MovedNode } from "./core/snapshot.ts";
import { PHASES, type Phase, type Route } from "./journal.ts";
import type { Migration } from "./move.ts";
import { holdAnonymousVolumes, releaseAnonymousVolumes } from "./steps/anonymous-volumes.ts";
import { connectContainers, disconnectContainers } from "./steps/containers.ts";
import { removeEmptyImage } from "./steps/empty-image.ts";
import { provideImages } from "./steps/images.ts";
import {
  createSwarm,
  demote,
  install,
  join,
  leave,
  leaveSkep,
  moveManager,
  networksGone,
  promoteLast,
  restoreAvailability,
  restoreRoles,
  setDockerSocket,
  SIDE_PORT,
} from "./steps/nodes.ts";
import { copyObjects } from "./steps/objects.ts";
import { readSecrets, removeReader } from "./steps/secrets.ts";
import { checkServices, checkUnchanged, startServices, stopServices } from "./steps/services.ts";
import { labelStackConfigs } from "./steps/stack-configs.ts";
import { awaitTasks, verify } from "./steps/verify.ts";
import { chooseVolumes, forgetFormerNodes } from "./steps/volume-records.ts";

type Action = (move: Migration) => Promise<void>;

type Step = readonly [title: string, ...actions: readonly Action[]];

const all = ({ snapshot }: Migration): readonly MovedNode[] => snapshot.nodes;

const others = (move: Migration): readonly MovedNode[] =>
  all(move).filter((node) => node !== move.last);

/** An action whose failure is recorded and does not stop later actions. */
const attempt =
  (action: Action): Action =>
  (move) =>
    action(move).catch((error: unknown) => {
      if (!isSwarmError(error) || move.work.signal.aborted) throw error;
      move.failedSteps.push(error.message);
    });

/**
 * Roles are restored last, which shortens the downtime, unless they decide where a service runs. If that fails, only those
 * services stay down.
 */
async function restoreNeededRoles(move: Migration): Promise<void> {
  const waiting = move.snapshot.services.filter(({ spec }) =>
    constraintsOf(spec).some(isAboutRole),
  );
  if (waiting.length === 0) return;
  const restored = restoreRoles(move);
  for (const { name } of waiting)
    await move.tryFor(name, about("it needs the roles of the nodes", restored));
}

const STOP: readonly Action[] = [holdAnonymousVolumes, stopServices, disconnectContainers];

const START: readonly Action[] = [startServices, connectContainers, awaitTasks].map(attempt);

const START_IN_SKEP: readonly Action[] = [
  ...START,
  attempt(labelStackConfigs),
  attempt(chooseVolumes),
];

const RESTORE_NODES: readonly Action[] = [restoreAvailability, restoreRoles].map(attempt);

const VERIFY: Step = ["Verifying", removeReader, releaseAnonymousVolumes, removeEmptyImage, verify];

const serveDockerSocket: Action = (move) =>
  move.record.settings.dockerSocket ? setDockerSocket(move, true) : Promise.resolve();

/** Skep is formed beside Docker, and has accepted everything before a service stops. */
const TO_SKEP: Readonly<Record<Phase, readonly Step[]>> = {
  prepare: [
    ["Setting up Skep", install],
    [
      "Creating the Skep swarm beside Docker's",
      (move) => demote(move, [move.first]),
      createSwarm,
      (move) => join(move, all(move)),
    ],
    ["Copying networks, configs and secrets", readSecrets, copyObjects],
    ["Checking the services", checkServices, (move) => demote(move, others(move)), checkUnchanged],
  ],
  switch: [
    ["Stopping the services in Docker", ...STOP],
    ["Leaving Docker's swarm", (move) => leave(move, others(move), "docker")],
  ],
  finish: [
    ["Ending Docker's swarm", (move) => leave(move, all(move), "docker")],
    ["Starting the services in Skep", restoreNeededRoles, ...START_IN_SKEP],
    [
      "Restoring the roles of the nodes",
      (move) => moveManager(move, MANAGER_PORT),
      ...RESTORE_NODES,
      serveDockerSocket,
    ],
    VERIFY,
  ],
};

/** Docker sets up its ingress network on each node at once, so its swarm is formed only when Skep's overlays are gone. */
const TO_DOCKER: Readonly<Record<Phase, readonly Step[]>> = {
  prepare: [
    ["Copying images that no registry has", provideImages],
    ["Checking the services", readSecrets, checkUnchanged],
  ],
  switch: [
    [
      "Preparing the hosts",
      // The first two actions clean up after an interrupted migration to Skep.
      (move) => leave(move, all(move), "docker", true),
      promoteLast,
      (move) => setDockerSocket(move, false),
      (move) => demote(move, others(move)),
      (move) => moveManager(move, SIDE_PORT),
      readSecrets,
    ],
    ["Stopping the services in Skep", ...STOP],
    [
      "Leaving Skep's swarm",
      (move) => leave(move, others(move), "skep"),
      (move) =>
        move.first === move.last ? networksGone(move, move.last, "skep") : Promise.resolve(),
    ],
    ["Creating Docker's swarm", createSwarm, copyObjects],
  ],
  finish: [
    [
      "Ending Skep's swarm",
      (move) => leave(move, all(move), "skep"),
      (move) => join(move, all(move)),
    ],
    // A resumed journal may have no `images` yet.
    ["Starting the services in Docker", attempt(provideImages), restoreNeededRoles, ...START],
    ["Restoring the roles of the nodes", ...RESTORE_NODES],
    VERIFY,
  ],
};

/** Undoes a move to Skep while Docker's last manager still has all its state, and Skep has run no service. */
const RESTORE: Readonly<Record<Phase, readonly Step[]>> = {
  prepare: [],
  switch: [],
  finish: [
    ["Joining Docker's swarm again", (move) => join(move, all(move))],
    ["Starting the services in Docker", ...START],
    ["Ending Skep's swarm", leaveSkep],
    ["Restoring the roles of the nodes", ...RESTORE_NODES],
    VERIFY,
  ],
};

/** Undoes a move to Docker while Skep's last manager still has all its state, and Docker has run no service. */
const RESTORE_SKEP: Readonly<Record<Phase, readonly Step[]>> = {
  prepare: [],
  switch: [],
  finish: [
    ["Ending Docker's swarm", (move) => leave(move, all(move), "docker")],
    [
      "Joining Skep's swarm again",
      (move) => moveManager(move, MANAGER_PORT),
      (move) => join(move, all(move)),
      restoreRoles,
    ],
    ["Starting the services in Skep", forgetFormerNodes, ...START_IN_SKEP],
    ["Restoring the roles of the nodes", attempt(restoreAvailability), serveDockerSocket],
    VERIFY,
  ],
};

const ROUTES: Readonly<Record<Route, typeof TO_SKEP>> = {
  "to-skep": TO_SKEP,
  "to-docker": TO_DOCKER,
  restore: RESTORE,
  "restore-skep": RESTORE_SKEP,
};

/** Runs the steps that are left. The journal records each phase before its first step is taken. */
export async function runSteps(move: Migration): Promise<void> {
  for (const phase of PHASES.slice(PHASES.indexOf(move.record.phase))) {
    await move.save({ phase });
    for (const [title, ...actions] of ROUTES[move.record.route][phase]) {
      move.work.onStep(title);
      for (const action of actions) await action(move);
    }
  }
}
