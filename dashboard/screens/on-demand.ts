/**
 * The screens that are loaded on demand. They are one module, because each further one splits the shared code into
 * more files, which compress badly.
 */
export { HistoryScreen } from "./history.tsx";
export { ImagesScreen } from "./images.tsx";
export { JobsScreen } from "./jobs.tsx";
export { ManagersScreen } from "./managers.tsx";
export { NetworksScreen } from "./networks.tsx";
export { NodeScreen, NodesScreen } from "./nodes.tsx";
export { NotificationsScreen } from "./notifications.tsx";
export { ObjectsScreen } from "./objects.tsx";
export { StackEditorScreen } from "./stack-editor.tsx";
export { TerminalScreen } from "./terminal.tsx";
export { VolumesScreen } from "./volumes.tsx";
