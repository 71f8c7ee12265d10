import { changedFiles, WRITABLE_FILES_DIR } from "../../client/views/changed-files.ts";
import { nodeName, serviceName, tasksByService } from "../../client/views/swarm.ts";
import { DATA_LABEL } from "../../contract/api/labels.ts";
import type { KnownFinding } from "../../contract/api/skep-types.ts";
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
