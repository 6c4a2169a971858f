/** Plays one scene under strace, which also traces every process that the scene starts. */
import { SCENES } from './scenes.ts';
import { Stage } from './stage.ts';

const [name, directory] = process.argv.slice(2) as [string, string];
await SCENES[name]?.play(new Stage(directory));
process.exit(0);
