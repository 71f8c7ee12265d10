/** Words for the states and messages that the API gives as Docker does. */
import type { Service } from "../api/service-types.ts";
import type { Node } from "../api/types.ts";
import { NEW_LEADER_MESSAGE, NO_HEARTBEAT_MESSAGE } from "../node-conditions.ts";

const UPDATE_TEXTS: Readonly<Record<string, string>> = {
  rollback_started: "being rolled back",
  rollback_paused: "paused in its rollback",
  rollback_completed: "rolled back",
};

const NODE_TEXTS: Readonly<Record<string, string>> = {
  [NEW_LEADER_MESSAGE]: "it has not connected to the new leader yet",
  [NO_HEARTBEAT_MESSAGE]: "it has stopped answering",
};

/** Completes "the update is …"; empty for a service that was never updated. */
export function updateStateText({ UpdateStatus }: Pick<Service, "UpdateStatus">): string {
  const { State = "" } = UpdateStatus ?? {};
  return UPDATE_TEXTS[State] ?? State;
}

/** Why a node is not ready; empty if the managers give no reason. */
export function absenceText({ Status: { Message = "" } }: Pick<Node, "Status">): string {
  return NODE_TEXTS[Message] ?? Message;
}
