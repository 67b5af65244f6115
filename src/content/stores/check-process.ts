/** The child process that checks a large SQLite file, which would block the content thread. */
import { serveParent } from '#base/system/child-server.ts';
import { findDefect } from '#base/system/sqlite-defect.ts';

serveParent({ findDefect });
