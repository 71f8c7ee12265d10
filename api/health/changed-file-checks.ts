import { changedFiles, WRITABLE_FILES_DIR } from "../../client/views/changed-files.ts";
import { nodeName, serviceName, tasksByService } from "../../client/views/swarm.ts";
import { DATA_LABEL, SET_ASIDE_FILES_LABEL } from "../../contract/api/labels.ts";
import type { KnownFinding } from "../../contract/api/skep-types.ts";
import { TARGETS } from "../../contract/options/files.ts";
import { shellWord } from "../../lib/words.ts";
import { aboutService, type Check } from "./check.ts";

/** Finds services that have written to a file which is not in a volume. */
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
      Evidence: `they are only on ${hosts}, in ${WRITABLE_FILES_DIR} of the state directory; to keep them, copy the file into the project, and add ${DATA_LABEL}: ${targets} to deploy.labels`,
      Next: `swarm service exec ${shellWord(name)} cat ${shellWord(changed[0].target)}`,
    };
    return [finding];
  });
  return { well: "", findings };
};

/** Finds services that went on with another copy of a file than the one that they had written to. */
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
      Cause: `a file of service ${name} had two versions when it was moved or went to another team, and its tasks have only one of them`,
      Evidence: `the other is ${[...new Set(places)].join(", ")}, in ${WRITABLE_FILES_DIR} of the state directory; compare it with the present one, whose name ends before ".left-", and then delete it`,
      Next: `swarm service ps ${shellWord(name)}`,
    };
    return [finding];
  });
  return { well: "", findings };
};
