/**
 * The steps of each route, in order. Every step looks at what is there and does what is missing, so a phase can be run again
 * from its beginning after an interruption at any point.
 */
import { MANAGER_PORT } from "../hosts/membership.ts";
import type { MovedNode } from "./core/snapshot.ts";
import { PHASES, type Phase, type Route } from "./journal.ts";
import type { Move } from "./move.ts";
import { connectContainers, disconnectContainers } from "./steps/containers.ts";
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
  removeReplacedStates,
  restoreRoles,
  setDockerSocket,
  SIDE_PORT,
} from "./steps/nodes.ts";
import { copyObjects } from "./steps/objects.ts";
import { readSecrets, removeReader } from "./steps/secrets.ts";
import { checkServices, checkUnchanged, startServices, stopServices } from "./steps/services.ts";
import { awaitTasks, verify } from "./steps/verify.ts";

/** A title for the user, and what is done under it. */
type Step = readonly [title: string, ...actions: readonly ((move: Move) => Promise<void>)[]];

const all = ({ snapshot }: Move): readonly MovedNode[] => snapshot.nodes;

const others = (move: Move): readonly MovedNode[] => all(move).filter((node) => node !== move.last);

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
    ["Stopping the services in Docker", stopServices, disconnectContainers],
    ["Leaving Docker's swarm", (move) => leave(move, others(move), "docker")],
  ],
  finish: [
    ["Ending Docker's swarm", (move) => leave(move, all(move), "docker")],
    ["Starting the services in Skep", startServices, connectContainers, awaitTasks],
    [
      "Restoring the roles of the nodes",
      (move) => moveManager(move, MANAGER_PORT),
      removeReplacedStates,
      restoreRoles,
      (move) =>
        move.record.settings.dockerSocket ? setDockerSocket(move, true) : Promise.resolve(),
    ],
    ["Verifying", removeReader, verify],
  ],
};

/** Docker sets up its ingress network on each node at once, so its swarm is formed only when Skep's overlays are gone. */
const TO_DOCKER: Readonly<Record<Phase, readonly Step[]>> = {
  prepare: [["Checking the services", readSecrets, checkUnchanged]],
  switch: [
    [
      "Preparing the hosts",
      // The first two are for what an interrupted move to Skep has left.
      (move) => leave(move, all(move), "docker", true),
      promoteLast,
      (move) => setDockerSocket(move, false),
      (move) => demote(move, others(move)),
      (move) => moveManager(move, SIDE_PORT),
      readSecrets,
    ],
    ["Stopping the services in Skep", stopServices, disconnectContainers],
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
    ["Starting the services in Docker", startServices, connectContainers, awaitTasks],
    ["Restoring the roles of the nodes", restoreRoles],
    ["Verifying", removeReader, verify],
  ],
};

/** Docker's last manager still has everything, and Skep has run no service. */
const RESTORE: Readonly<Record<Phase, readonly Step[]>> = {
  prepare: [],
  switch: [],
  finish: [
    ["Joining Docker's swarm again", (move) => join(move, all(move))],
    ["Starting the services in Docker", startServices, connectContainers, awaitTasks],
    ["Ending Skep's swarm", leaveSkep],
    ["Restoring the roles of the nodes", restoreRoles],
    ["Verifying", removeReader, verify],
  ],
};

const ROUTES: Readonly<Record<Route, typeof TO_SKEP>> = {
  "to-skep": TO_SKEP,
  "to-docker": TO_DOCKER,
  restore: RESTORE,
};

/** Runs the steps that are left. The journal has each phase before its first step is taken. */
export async function runSteps(move: Move): Promise<void> {
  for (const phase of PHASES.slice(PHASES.indexOf(move.record.phase))) {
    await move.save({ phase });
    for (const [title, ...actions] of ROUTES[move.record.route][phase]) {
      move.work.onStep(title);
      for (const action of actions) await action(move);
    }
  }
}
