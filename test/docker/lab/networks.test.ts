import { appImageWith } from "../../lab/app/app-image.ts";
import { useLab } from "../../lab/lab.ts";
import { OverlayLab } from "../../lab/overlay-lab.ts";
import { addressScenario } from "./networks/address-scenario.ts";
import { churnScenario } from "./networks/churn-scenario.ts";
import { faultScenario } from "./networks/fault-scenario.ts";
import { stackScenario } from "./networks/stack-scenario.ts";

/** Three managers and a worker, each a whole machine, and a client outside. */
describe("overlay networks between hosts", function () {
  this.timeout(300_000);
  // From Debian's package `etcd-server`.
  const image = appImageWith("/usr/bin/etcd");
  const overlayLab = new OverlayLab(useLab({ managers: 3, workers: 1, image }));

  stackScenario(overlayLab);
  addressScenario(overlayLab);
  churnScenario(overlayLab);
  faultScenario(overlayLab);
});
