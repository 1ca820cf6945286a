"""New folders, and renaming, moving and copying with progress, questions and undo."""
