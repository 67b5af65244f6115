/** A setup file of vitest. A command of this worker's last file may have had a narrow terminal. */
import { useTerminalOf } from '#cli/terminal.ts';

useTerminalOf({ env: {} });
