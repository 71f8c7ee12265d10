import { backups } from "./chapters/backups.ts";
import { upgrade } from "./chapters/upgrade.ts";
import { tell } from "./story.ts";

tell("a shop on three machines that is upgraded", 3, [upgrade, backups]);
