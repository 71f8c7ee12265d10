import { shellWord } from "../../lib/words.ts";
import { serviceName, tasksByService } from "../overview/swarm.ts";
import { leftVolumes } from "../overview/troubles.ts";
import { STICKY, unpinnedVolumes } from "../overview/volumes.ts";
import type { Check, Finding } from "./check.ts";

/** Finds services that have left their local volumes behind, or would do so when their node is lost. */
export const volumes: Check = ({ services = [], nodes = [], tasksAwayFromData = [] }) => {
  const away = tasksByService(tasksAwayFromData);
  const findings = services.flatMap((service): readonly Finding[] => {
    const [left] = leftVolumes(service, away.get(service.ID) ?? []);
    if (left) return [{ level: "warning", cause: left.what, evidence: left.why, next: left.next }];
    const unpinned = nodes.length > 1 ? unpinnedVolumes(service.Spec) : [];
    if (unpinned.length === 0) return [];
    const name = serviceName(service);
    return [
      {
        level: "note",
        cause: `service ${name} is not pinned to the node with its data`,
        evidence: `if that node is lost, it starts elsewhere without the data in ${unpinned.join(", ")}`,
        next: `swarm service update --label-add ${STICKY.key}=${STICKY.value} ${shellWord(name)}`,
      },
    ];
  });
  return findings.length === 0 ? undefined : { well: "", findings };
};
