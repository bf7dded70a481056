"""`forebay migrate mosquitto`: loads the persistence file of a stopped Mosquitto into a Store."""
