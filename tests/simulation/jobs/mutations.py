from tests.simulation.detection import Hunts
from tests.simulation.jobs.scenario import SCENARIO
HUNTS = Hunts(SCENARIO)
