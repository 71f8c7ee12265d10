// Loaded before all tests: a view of the store that is used after an `await` throws.
import { revokeViews } from "./fakes/revocable-view.ts";

revokeViews();
