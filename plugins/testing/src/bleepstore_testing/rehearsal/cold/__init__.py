"""Cold storage as on AWS: ``storage.cold_classes: archive``. Imported only with that setting."""
