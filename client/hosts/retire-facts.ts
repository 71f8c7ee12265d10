/** Reads what would leave the swarm with a node. Changes nothing. */
import type { KeptImage, MovesPlan, VolumeBackups } from "../../contract/api/data-types.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { NodeLoss } from "../../contract/api/skep-types.ts";
import type { Node } from "../../contract/api/types.ts";
import { send, type Api } from "../api.ts";
import { planDrain } from "../calls/move-plans.ts";
import { readNodeData, readSetAside, type NodeData } from "../calls/node-data.ts";
import { forecastChange, forecastLoss } from "../calls/node-forecast.ts";
import { outageLines } from "../views/node-forecast.ts";
import { readNode } from "../calls/nodes.ts";
import { listNodes } from "./membership.ts";

/** What the managers have recorded of the data on a node that does not answer. */
export interface RecordedData extends NodeData {
  /** Sentences on the services that have directories there. */
  readonly outcomes: readonly string[];
  /** See {@link MovesPlan}. */
  readonly directories: readonly string[];
}

/** What a node that answers has. */
export interface SurveyedData extends MovesPlan {
  /** Superseded volumes whose data is nowhere else. */
  readonly setAside: readonly string[];
}

export interface RetireFacts {
  readonly node: Node;
  readonly nodes: readonly Node[];
  /** With their numbers of tasks. */
  readonly services: readonly Service[];
  readonly loss: NodeLoss;
  readonly data: SurveyedData | RecordedData;
  readonly backups: VolumeBackups;
  readonly images: readonly KeptImage[];
  /** Whether the off-site repository is a directory on a manager's own disk. */
  readonly isRepositoryLocal: boolean;
}

async function readData(api: Api, { ID, Status }: Node): Promise<RetireFacts["data"]> {
  if (Status.State !== "ready") {
    const loss = await forecastChange(api, ID, { remove: true });
    // Only the services with host directories (absolute paths). Volumes can be recovered from backups, and are reported
    // as a separate obstacle.
    const Services = loss.Services.filter(({ Volumes = [] }) =>
      Volumes.some((name) => name.startsWith("/")),
    );
    const outcomes = outageLines({ ...loss, Services });
    const { Directories = [], SeparateDirectories = [] } = await planDrain(api, ID, false);
    const directories = [...Directories, ...SeparateDirectories];
    return { ...(await readNodeData(api, ID)), outcomes, directories };
  }
  const plan = await planDrain(api, ID, true);
  return { ...plan, setAside: await readSetAside(api, ID) };
}

export function listCountedServices(api: Api): Promise<readonly Service[]> {
  return send(api, "GET /services", { query: { status: true } });
}

/** Throws if a part cannot be read, so that nothing counts as absent because it is unknown. */
export async function readRetireFacts(api: Api, nodeId: string): Promise<RetireFacts> {
  const node = await readNode(api, nodeId);
  const [nodes, services, loss, data, backups, images, offsite] = await Promise.all([
    listNodes(api),
    listCountedServices(api),
    forecastLoss(api, node.ID),
    readData(api, node),
    send(api, "GET /skep/v1/volume-backups"),
    send(api, "GET /skep/v1/images/kept"),
    send(api, "GET /skep/v1/offsite/contents"),
  ]);
  const isRepositoryLocal = offsite.IsOnOwnDisk === true;
  return { node, nodes, services, loss, data, backups, images, isRepositoryLocal };
}
