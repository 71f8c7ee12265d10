import { backups } from "./chapters/backups.ts";
import { daily } from "./chapters/daily.ts";
import { edits } from "./chapters/edits.ts";
import { password } from "./chapters/password.ts";
import { upgrade } from "./chapters/upgrade.ts";
import { tell } from "./story.ts";

tell("a shop on one machine", 1, [upgrade, backups, password, daily, edits]);
