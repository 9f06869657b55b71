# The test replaces this file with the objects of a set.
