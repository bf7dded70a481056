"""The Shovel service, which moves messages from one Forebay service to another, using their public clients.

Read `endpoints` first, which defines sources and destinations, and then `pump`. Two terms recur. An envelope is a
message that the shovel has read and is delivering. A message's hop count is the number of Shovels that it has passed.
"""
