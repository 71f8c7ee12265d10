import {
  changedFiles,
  WRITABLE_FILES_DIR,
  writableIn,
} from "../../contract/views/changed-files.ts";
import { nodeName, serviceName, tasksByService } from "../../contract/views/swarm.ts";
import { DATA_LABEL, SET_ASIDE_FILES_LABEL } from "../../contract/api/labels.ts";
import type { KnownFinding } from "../../contract/api/skep-types.ts";
import { TARGETS } from "../../contract/options/files.ts";
import { shellWord } from "../../lib/words.ts";
import { aboutService, type Check } from "./check.ts";
import type { NodeVolume } from "../../contract/api/data-types.ts";
import { isFileVolume } from "../../contract/file-volume.ts";
import type { Facts } from "./facts.ts";

/**
 * The finding's text for a mounted file that was changed on some nodes, so that tasks see different versions; undefined
 * if `copies` are of any other volume.
 */
export function unsharedFile(
  copies: readonly NodeVolume[],
  { services = [] }: Facts,
): Pick<KnownFinding, "Code" | "Cause" | "Evidence" | "Next"> | undefined {
  const [first] = copies;
  if (!first || !isFileVolume(first.Name)) return undefined;
  const { Name: name, Node, NodeID } = first;
  const files = services.flatMap(({ Spec }) => writableIn(Spec));
  const target = files.find(({ volume }) => volume === name)?.target ?? name;
  const hosts = copies.map((copy) => copy.Node || copy.NodeID).join(", ");
  return {
    Code: "file-changed",
    Cause: `${target} was changed on ${hosts}, and the tasks that mount it do not all see the same content`,
    Evidence:
      `the changes are in the volume ${name}, which tasks on other nodes and read-only mounts do not get. ` +
      `To let all share one file, save it into the project, add ${DATA_LABEL}: ${target} to deploy.labels, and run swarm up --data ${name}=leave. ` +
      "If each node is meant to have its own, set max_replicas_per_node or a placement preference",
    Next: `swarm backup volume save --node ${shellWord(Node || NodeID)} ${shellWord(name)} file.tar`,
  };
}

/**
 * Finds services that have written to a mounted file which their node has not turned into a volume, so that other nodes
 * and backups lack the changes.
 */
export const writtenFiles: Check = ({ services = [], nodes = [], tasks = [] }) => {
  const byService = tasksByService(tasks);
  const names = new Map(nodes.map((node) => [node.ID, nodeName(node)]));
  const findings = services.flatMap((service): readonly KnownFinding[] => {
    const changed = changedFiles(service.Spec, byService.get(service.ID) ?? []);
    if (!changed[0]) return [];
    const name = serviceName(service);
    const targets = [...new Set(changed.map(({ target }) => target))].join(",");
    const hosts = [...new Set(changed.map(({ nodeId }) => names.get(nodeId) ?? nodeId))].join(", ");
    const finding: KnownFinding = {
      Code: "file-changed",
      Level: "warning",
      Subject: aboutService(service),
      Cause: `service ${name} has written to ${targets}, and tasks on other nodes and backups lack those changes`,
      Evidence: `they are only on ${hosts}, in ${WRITABLE_FILES_DIR} of the state directory; upgrade such a node if it runs release 0.6.0; otherwise copy the file into the project`,
      Next: `swarm service exec ${shellWord(name)} cat ${shellWord(changed[0].target)}`,
    };
    return [finding];
  });
  return { passed: "", findings };
};

/**
 * Finds services for which a node had two versions of a mounted file that tasks have written to. The node has set one
 * version aside, so the tasks continue with the other.
 */
export const setAsideFiles: Check = ({ services = [], nodes = [], tasks = [] }) => {
  const byService = tasksByService(tasks.filter(({ Status }) => Status.State === "running"));
  const names = new Map(nodes.map((node) => [node.ID, nodeName(node)]));
  const findings = services.flatMap((service): readonly KnownFinding[] => {
    const places = (byService.get(service.ID) ?? []).flatMap(({ Labels, NodeID = "" }) =>
      TARGETS.parse(Labels?.[SET_ASIDE_FILES_LABEL] ?? "[]").map(
        (file) => `${file} on ${names.get(NodeID) ?? NodeID}`,
      ),
    );
    if (places.length === 0) return [];
    const name = serviceName(service);
    const finding: KnownFinding = {
      Code: "file-set-aside",
      Level: "warning",
      Subject: aboutService(service),
      Cause: `a file of service ${name} has two versions on one node, and its tasks may have seen only one of them`,
      Evidence: `the other is ${[...new Set(places)].join(", ")}. The tasks get a volume named *.skep-file when they are restarted. Any other name is that of a file in ${WRITABLE_FILES_DIR} of the state directory: compare it with the present one, and then delete it`,
      Next: `swarm service ps ${shellWord(name)}`,
    };
    return [finding];
  });
  return { passed: "", findings };
};
