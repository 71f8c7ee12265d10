import { firstDay } from "./chapters/first-day.ts";
import { inFront, nginxInFront } from "./chapters/in-front.ts";
import { tell } from "./story.ts";

tell("a shop behind nginx", 1, [nginxInFront, firstDay, inFront]);
