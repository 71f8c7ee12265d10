import { backups } from "./chapters/backups.ts";
import { daily } from "./chapters/daily.ts";
import { disaster } from "./chapters/disaster.ts";
import { edits } from "./chapters/edits.ts";
import { firstDay } from "./chapters/first-day.ts";
import { lostNode } from "./chapters/lost-node.ts";
import { password } from "./chapters/password.ts";
import { releases } from "./chapters/releases.ts";
import { withCapture } from "./chapters/wire.ts";
import { tell } from "./story.ts";

tell(
  "a shop on three machines",
  3,
  [withCapture([firstDay, backups, password, daily, edits, lostNode, releases])],
  disaster,
);
