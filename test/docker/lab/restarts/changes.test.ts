import { APP_IMAGE } from "../../../lab/app/app-image.ts";
import { useLab } from "../../../lab/lab.ts";
import { OverlayLab } from "../../../lab/overlay-lab.ts";
import { changeScenario } from "./change-scenario.ts";

describe("a published port while services, machines and engines change", () => {
  changeScenario(new OverlayLab(useLab({ managers: 3, workers: 1, image: APP_IMAGE })));
});
